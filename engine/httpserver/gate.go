package httpserver

import (
	"net/http"

	"cairn/engine/auth"
)

// Gate authenticates a request, and authorizes it by the section's For. It also applies the
// checks for browsers and the connection limit.
type Gate func(*Section, *http.Request, Claim) (Login, *Refusal)

// Router creates the handler of a section that has many routes. It is an interface and not a function,
// so that Section stays comparable.
type Router interface{ Handler(Gate) http.Handler }

// Claim is what the caller of a Gate knows about a client, besides the request's headers.
type Claim struct {
	Name, Password string       // from a login form; if set, they replace Basic authentication
	Session        *auth.Client // the user of a valid session cookie, or nil
	Rescue         bool         // Session has proved the join secret, and is an admin although it is no user
	Proxied        bool         // the client is not local, even if the connection uses loopback
}

// Login is a client that a Gate has admitted.
type Login struct {
	// User is nil for an anonymous client, and on the Unix socket, where Role is auth.Admin.
	User      *auth.Client
	Role      auth.Role
	Encrypted bool
	Certified bool // User has authenticated with a client certificate
}

// Refusal is the response to a request that is denied.
type Refusal struct {
	Status int
	Reason string
}
