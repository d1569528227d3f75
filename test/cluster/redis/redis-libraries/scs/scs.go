package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/alexedwards/scs/goredisstore"
	"github.com/alexedwards/scs/v2"
	"github.com/redis/go-redis/v9"
)

// Sessions of scs in go-redis. Argument: the socket.
func main() {
	manager := scs.New()
	manager.Lifetime = time.Hour
	options := &redis.Options{Network: "unix", Addr: os.Args[1]}
	manager.Store = goredisstore.New(redis.NewClient(options))
	var opened context.Context
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		words := append(strings.Fields(lines.Text()), "", "")
		verb, id, user := words[0], words[1], words[2]
		if verb == "create" {
			id = ""
		}
		session, err := manager.Load(context.Background(), id)
		if err != nil {
			panic(err)
		}
		if verb == "save" {
			session = opened
		}
		answer := manager.GetString(session, "user")
		if answer == "" {
			answer = "none"
		}
		switch verb {
		case "open":
			opened = session
		case "touch":
			manager.Commit(session)
		case "destroy":
			manager.Destroy(session)
		case "create", "set", "save":
			manager.Put(session, "user", user)
			token, _, err := manager.Commit(session)
			if err != nil {
				panic(err)
			}
			if verb == "create" {
				answer = token
			}
		}
		fmt.Println(answer)
	}
}
