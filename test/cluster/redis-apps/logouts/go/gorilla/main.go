// A shop with gorilla sessions. The argument is its address.
package main

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"shop/gate"

	"github.com/boj/redistore"
	"github.com/gorilla/sessions"
)

const secret = "the same on both servers"

func main() {
	// The test puts the manual's code here.
	if err != nil {
		panic(err)
	}
	page := func(w http.ResponseWriter, r *http.Request) {
		session, err := load(r, "shop")
		switch r.URL.Path {
		case "/login":
			session.Values["user"] = r.FormValue("user")
		case "/logout":
			session.Options.MaxAge = -1
		case "/slow":
			gate.Wait()
			session.Values["cart"] = "book"
		}
		if err == nil && r.URL.Path != "/me" {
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
