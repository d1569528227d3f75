package gate

import (
	"io"
	"net"
	"os"
)

// Wait returns when the test releases the request.
func Wait() {
	connection, err := net.Dial("tcp", "127.0.0.1:"+os.Getenv("GATE_PORT"))
	if err != nil {
		panic(err)
	}
	defer connection.Close()
	io.ReadAll(connection)
}
