// A shop with gorilla sessions. The argument is its address.
package main

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"os"
	"shop/gate"
	"strconv"
	"time"

	"github.com/boj/redistore"
	"github.com/gomodule/redigo/redis"
	"github.com/gorilla/sessions"
)

const secret = "the same on both servers"

// Only the manual's code needs these imports.
var _, _, _ = redistore.NewRediStore, redis.Dial, time.Second

func setMaxAge(store sessions.Store, seconds int) {
	if cookies, ok := store.(*sessions.CookieStore); ok {
		cookies.MaxAge(seconds)
	} else {
		// SetMaxAge would also end the cookie, which would hide whether the key expires.
		store.(*redistore.RediStore).Options.MaxAge = seconds
	}
}

func main() {
	// The test puts the manual's code here.
	if err != nil {
		panic(err)
	}
	idleSeconds, _ := strconv.Atoi(os.Getenv("IDLE_SECONDS"))
	if idleSeconds > 0 {
		setMaxAge(store, idleSeconds)
	}
	page := func(w http.ResponseWriter, r *http.Request) {
		session, err := load(r, "shop")
		// A browser would not have sent a cookie that has expired.
		if cause, ok := err.(interface{ IsDecode() bool }); ok && cause.IsDecode() && idleSeconds > 0 {
			err = nil
		}
		if r.FormValue("wait") != "" {
			gate.Wait()
		}
		switch r.URL.Path {
		case "/login":
			session.Values["user"] = r.FormValue("user")
		case "/logout":
			session.Options.MaxAge = -1
		case "/put":
			session.Values[r.FormValue("key")] = "saved"
		case "/get":
			fmt.Fprint(w, cmp.Or[any](session.Values[r.FormValue("key")], "missing"))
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
		if err == nil && (r.URL.Path != "/me" || idleSeconds > 0) {
			err = session.Save(r, w)
		}
		if err != nil {
			http.Error(w, err.Error(), 500)
			return
		}
		fmt.Fprint(w, cmp.Or[any](session.Values["user"], "nobody"))
	}
	panic(http.ListenAndServe(os.Args[1], http.HandlerFunc(page)))
}
