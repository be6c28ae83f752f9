package httpserver

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"time"

	"cairn/engine/api"
	"cairn/engine/auth"
	"cairn/platform/admission"
	"cairn/platform/observe"
)

// Audience says who may use an HTTP route once the cluster has users.
type Audience uint8

// The audiences. The zero value is the strictest.
const (
	Admins Audience = iota
	Viewers
	Users // any authenticated user
	Public
)

// guard authenticates requests, by HTTP Basic authentication (RFC 7617) or by client certificate,
// and authorizes them.
type guard struct {
	*Config
	began    time.Time
	logLimit observe.LogLimiter
}

func newGuard(cfg *Config) *guard {
	return &guard{Config: cfg, began: time.Now()}
}

// throttledDelay is the time after which a throttled login is rejected. It slows the client down, and
// hides whether a password was hashed, which would reveal that the user exists.
const throttledDelay = 100 * time.Millisecond

// protect wraps a route's handler so that only authorized requests reach it.
func (g *guard) protect(s *Section, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		login, no := g.admit(s, r, Claim{Proxied: IsProxied(r)})
		needsLogin := no != nil && no.Status == http.StatusUnauthorized
		if (needsLogin || r.Header.Get(api.DataHeader) != "") && g.Data != "" && addressOf(r).IsLoopback() && !IsProxied(r) {
			w.Header().Set(api.DataHeader, url.PathEscape(g.Data))
		}
		if no != nil {
			switch no.Status {
			case http.StatusUnauthorized:
				w.Header().Set("WWW-Authenticate", `Basic realm="cairn", charset="UTF-8"`)
			case http.StatusTooManyRequests:
				w.Header().Set("Retry-After", "5")
			}
			http.Error(w, no.Reason, no.Status)
			return
		}
		h.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), roleKey{}, login.Role)))
	})
}

type roleKey struct{}

// IsAdmin reports whether a request came through the Unix socket, or from an authenticated user
// with the admin role. It is false for the anonymous clients of a cluster without users, and on
// routes for Public, which authenticate no client.
func IsAdmin(r *http.Request) bool { return r.Context().Value(roleKey{}) == auth.Admin }

// admit implements Gate.
func (g *guard) admit(s *Section, r *http.Request, claim Claim) (Login, *Refusal) {
	if no := g.checkBrowser(s, r); no != nil {
		return Login{}, no
	}
	login, no := g.authorize(s, r, claim)
	if no == nil && s.For != Public && !promote(r.Context()) {
		no = &Refusal{http.StatusServiceUnavailable, "too many connections"}
	}
	loginOf(r.Context().Value(connectionKey{})).End() // has no effect after promote
	login.Encrypted = secured(r.Context()) != nil
	return login, no
}

func (g *guard) authorize(s *Section, r *http.Request, claim Claim) (Login, *Refusal) {
	from, over := addressOf(r), secured(r.Context())
	switch {
	case g.Trusted:
		r.RemoteAddr = "127.0.0.1:0" // handlers treat the client as local
		return Login{Role: auth.Admin}, nil
	case g.AdminByKey != nil && over != nil && g.AdminByKey(over, r.URL.Path):
		return Login{Role: auth.Admin}, nil
	case claim.Rescue && (over != nil || from.IsLoopback()):
		return Login{User: claim.Session, Role: auth.Admin}, nil
	case s.For == Public, g.Passwords == nil:
		return Login{}, nil
	case g.admitsAnonymous(from, claim.Proxied):
		return g.serveAnonymously(s, r, claim)
	}
	return g.logIn(s, r, claim)
}

// logIn authenticates the client, and checks its role.
func (g *guard) logIn(s *Section, r *http.Request, claim Claim) (Login, *Refusal) {
	from := addressOf(r)
	name, password, sent := basicAuth(r)
	if claim.Name == "" && sent {
		claim.Name, claim.Password, claim.Session = name, password, nil
	}
	certified := !sent && claim.Name == "" && claim.Session == nil
	who, no := g.authenticate(r, from, claim, certified)
	if no != nil {
		if certified || secured(r.Context()) == nil {
			g.logAnonymous(r, claim.Proxied)
		}
		return Login{}, no
	}
	role := g.Passwords.RoleOf(who)
	if role != auth.Admin && (role != auth.Viewer || s.For != Viewers) && s.For != Users {
		return Login{}, &Refusal{http.StatusForbidden, fmt.Sprintf("user %s may not do this: it requires the role %s", who.Name, s.For)}
	}
	return Login{User: &who, Role: role, Certified: certified}, nil
}

// authenticate identifies the client by its certificate, or else by the claim's password or session.
func (g *guard) authenticate(r *http.Request, from netip.Addr, claim Claim, byCertificate bool) (auth.Client, *Refusal) {
	over := secured(r.Context())
	if over == nil && !from.IsLoopback() {
		// A remote client is using plain HTTP. Do not respond with 401, because the client would
		// then send its password in plaintext.
		if g.TLS != nil {
			return auth.Client{}, &Refusal{http.StatusForbidden, "this needs a login, and plain HTTP would expose the password on the network: use https://, or pass --user and --ca to cairn's commands"}
		}
		return auth.Client{}, &Refusal{http.StatusForbidden, "this needs a login, which this port accepts only from the node's own machine: run the command there"}
	}
	switch {
	case claim.Name == "" && claim.Session != nil:
		return *claim.Session, nil
	case byCertificate && !g.Passwords.Possible():
		return auth.Client{}, &Refusal{http.StatusUnauthorized, "this needs a login, because the client is on another machine or behind a proxy, " +
			"and the cluster has no users: create one with `cairn user create NAME --role admin`"}
	case byCertificate:
		if over != nil && g.Certificate != nil {
			switch who, err := g.Certificate(over.ConnectionState()); {
			case err != nil:
				return auth.Client{}, &Refusal{http.StatusUnauthorized, "this needs a login, and the login by certificate failed: " + err.Error()}
			case who != nil:
				return *who, nil
			}
		}
		return auth.Client{}, &Refusal{http.StatusUnauthorized, "this needs a login: pass --user to the cairn command. If the node's machine has a shell, you can also run the command there as the node's user, as root or as a member of the group cairn, with --data DIRECTORY instead of an address, so that it uses the Unix socket"}
	}
	return g.checkPassword(r, from, claim)
}

// checkPassword checks the claim's password within the node's budget for logins. A cached password
// takes a turn too: a quicker response would confirm a guess before the guess is counted.
func (g *guard) checkPassword(r *http.Request, from netip.Addr, claim Claim) (who auth.Client, _ *Refusal) {
	var began time.Time
	var err error
	budget := loginOf(r.Context().Value(connectionKey{}))
	if dropped := budget.Do(func() {
		began = time.Now()
		who, err = g.Passwords.Check(from, claim.Name, claim.Password)
	}); dropped != nil {
		return who, &Refusal{http.StatusServiceUnavailable, dropped.Error()}
	}
	if err == nil {
		return who, nil
	}
	budget.Fail()
	if g.Refused != nil {
		g.Refused()
	}
	if times, due := g.logLimit.Due("login", time.Since(g.began)); due {
		g.Listener.Log.Warn("HTTP login refused", "remote", r.RemoteAddr, "reason", err, "times", times)
	}
	if errors.Is(err, auth.ErrGuessed) {
		time.Sleep(throttledDelay - time.Since(began))
		return who, &Refusal{http.StatusTooManyRequests, "too many wrong passwords from this address: try again in a few seconds"}
	}
	return who, &Refusal{http.StatusUnauthorized, "the user or the password is wrong"}
}

// String returns the role that the audience requires.
func (a Audience) String() string {
	if a == Viewers {
		return string(auth.Viewer) + " or " + string(auth.Admin)
	}
	return string(auth.Admin)
}

// basicAuth removes the Basic credentials from a request and returns them. It keeps other
// Authorization headers, because the handlers for ZooKeeper's AdminServer commands use them for
// ZooKeeper's own auth schemes. If no such header remains, basicAuth adds one with the scheme "ip",
// so that those handlers authorize the client by its address instead of requiring a second login.
func basicAuth(r *http.Request) (name, password string, ok bool) {
	var others []string
	for _, value := range r.Header.Values("Authorization") {
		one := http.Request{Header: http.Header{"Authorization": {value}}}
		if n, p, basic := one.BasicAuth(); basic && !ok {
			name, password, ok = n, p, true
			continue
		}
		others = append(others, value)
	}
	if len(others) == 0 {
		others = []string{"ip"}
	}
	r.Header["Authorization"] = others
	return name, password, ok
}

// addressOf returns the client's IP address, or the invalid address if the client has none.
func addressOf(r *http.Request) netip.Addr {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return netip.Addr{}
	}
	a, _ := netip.ParseAddr(host)
	return a.Unmap()
}

type connectionKey struct{}

// withConnection stores the connection in the context of its requests.
func withConnection(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(withPeerState(ctx), connectionKey{}, c)
}

// promote makes a request's connection count as authenticated instead of unauthenticated; the two
// kinds have separate connection limits. It returns false if the limit of authenticated connections
// is reached.
func promote(ctx context.Context) bool {
	c := ctx.Value(connectionKey{})
	if e, ok := c.(*sniffConn); ok {
		c = e.Conn
	}
	k, ok := c.(interface{ Known() bool })
	return !ok || k.Known()
}

// loginOf returns a connection's access to the budget for logins, or nil.
func loginOf(c any) *admission.Login {
	switch c := c.(type) {
	case *sniffConn:
		return loginOf(c.Conn)
	case interface{ Login() *admission.Login }:
		return c.Login()
	}
	return nil
}

// secured returns the TLS connection of a request, or nil for plain HTTP.
func secured(ctx context.Context) *tls.Conn {
	if c, ok := ctx.Value(connectionKey{}).(*sniffConn); ok {
		return c.secure.Load()
	}
	return nil
}
