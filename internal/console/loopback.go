package console

import (
	"net/http"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/app/httpserver"
)

// Alone authenticates every local request as p. It also requires a loopback Host header,
// which defeats DNS rebinding.
func Alone(p access.Person) func(*http.Request) (access.Person, bool) {
	return func(r *http.Request) (access.Person, bool) {
		if !httpserver.IsLoopback(r.RemoteAddr) || !httpserver.IsLoopback(r.Host) {
			return access.Person{}, false
		}
		return p, true
	}
}
