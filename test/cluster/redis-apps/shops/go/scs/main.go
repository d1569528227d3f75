// A shop with scs. The argument is its address.
package main

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"os"
	"shop/gate"
	"time"

	"github.com/alexedwards/scs/goredisstore"
	"github.com/alexedwards/scs/v2"
	"github.com/redis/go-redis/v9"
)

// Only the manual's code needs these imports.
var _, _ = goredisstore.New, redis.NewClient

func main() {
	sessions := scs.New()
	sessions.IdleTimeout, _ = time.ParseDuration(os.Getenv("IDLE_SECONDS") + "s")
	// The test puts the manual's code here.
	page := func(w http.ResponseWriter, r *http.Request) {
		var err error
		if r.FormValue("wait") != "" {
			gate.Wait()
		}
		switch r.URL.Path {
		case "/login":
			err = sessions.RenewToken(r.Context())
			sessions.Put(r.Context(), "user", r.FormValue("user"))
		case "/logout":
			err = sessions.Destroy(r.Context())
		case "/put":
			sessions.Put(r.Context(), r.FormValue("key"), "saved")
		case "/get":
			fmt.Fprint(w, cmp.Or(sessions.GetString(r.Context(), r.FormValue("key")), "missing"))
			return
		case "/upload":
			size, _ := io.Copy(io.Discard, r.Body)
			fmt.Fprint(w, size)
			return
		case "/throw":
			err = fmt.Errorf("a bug")
		case "/":
			fmt.Fprint(w, "welcome")
			return
		}
		if err != nil {
			http.Error(w, err.Error(), 500)
			return
		}
		fmt.Fprint(w, cmp.Or(sessions.GetString(r.Context(), "user"), "nobody"))
	}
	panic(http.ListenAndServe(os.Args[1], sessions.LoadAndSave(http.HandlerFunc(page))))
}
