// A shop with scs. The argument is its address.
package main

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"shop/gate"

	"github.com/alexedwards/scs/goredisstore"
	"github.com/alexedwards/scs/v2"
	"github.com/redis/go-redis/v9"
)

func main() {
	sessions := scs.New()
	// The test puts the manual's code here.
	page := func(w http.ResponseWriter, r *http.Request) {
		var err error
		switch r.URL.Path {
		case "/login":
			err = sessions.RenewToken(r.Context())
			sessions.Put(r.Context(), "user", r.FormValue("user"))
		case "/logout":
			err = sessions.Destroy(r.Context())
		case "/slow":
			gate.Wait()
			sessions.Put(r.Context(), "cart", "book")
		}
		if err != nil {
			http.Error(w, err.Error(), 500)
			return
		}
		fmt.Fprint(w, cmp.Or(sessions.GetString(r.Context(), "user"), "nobody"))
	}
	panic(http.ListenAndServe(os.Args[1], sessions.LoadAndSave(http.HandlerFunc(page))))
}
