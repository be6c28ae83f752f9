package httpserver

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"cairn/engine/auth/policy"
)

// operatorOnly is the refusal of an anonymous request to a route for admins.
const operatorOnly = "this needs an admin: log in with --user, or run the command on the node's machine as root, as the node's user or as a member of " +
	"the group cairn, at localhost and without a proxy"

// admitsAnonymous reports whether the port serves a client without a login. Once the owner has
// created a user or enabled the policy, it serves none.
func (g *guard) admitsAnonymous(from netip.Addr, proxied bool) bool {
	access := g.Access.Access()
	if g.Passwords.Needed() || access.Policy.Active() {
		return false
	}
	local := from.IsLoopback() && (!proxied || access.Inherited[policy.Loopback].Login)
	return access.For(g.Port, local).Authentication != policy.Required
}

// serveAnonymously authorizes a request where no login is required. The generated admin can log in
// all the same. Other credentials are ignored, as is a wrong password that the request does not need.
func (g *guard) serveAnonymously(s *Section, r *http.Request, claim Claim) (Login, *Refusal) {
	name, _, _ := r.BasicAuth()
	var failedLogin *Refusal
	if claim.Session != nil || g.Passwords.Knows(cmp.Or(claim.Name, name)) {
		login, no := g.logIn(s, r, claim)
		if fromForm := claim.Name != ""; no == nil || fromForm {
			return login, no
		}
		failedLogin = no
	}
	if s.For == Admins && !g.mayAdminister(s, r, claim.Proxied) {
		return Login{}, cmp.Or(failedLogin, &Refusal{http.StatusForbidden, operatorOnly})
	}
	return Login{}, nil
}

// logAnonymous logs a client on another machine that is refused for lack of a login. A browser is
// shown the login page instead.
func (g *guard) logAnonymous(r *http.Request, proxied bool) {
	if (addressOf(r).IsLoopback() && !proxied) || fromBrowser(r.Header) {
		return
	}
	remedy := "a client on another machine or behind a proxy needs HTTPS and a login: create a user for it; public-metrics = true opens only /metrics"
	if times, due := g.logLimit.Due("anonymous", time.Since(g.began)); due {
		g.Listener.Log.Warn("HTTP client refused", "remote", r.RemoteAddr, "path", fmt.Sprintf("%.100s", r.URL.Path), "reason", remedy, "times", times)
	}
}

// mayAdminister reports whether an anonymous client may use a route for admins. That requires a
// direct connection from an account that could use the Unix socket as well.
func (g *guard) mayAdminister(s *Section, r *http.Request, proxied bool) bool {
	inherited, loopback := g.Access.Access().Inherited, addressOf(r).IsLoopback()
	kept := inherited[g.Port.Protocol].Administration || (loopback && inherited[policy.Loopback].Administration)
	if s.Upstream && (g.Port.Declared != "" || kept) {
		return true
	}
	return loopback && !proxied && g.isOperator(r)
}

// isOperator applies Config.IsOperator, once per connection if the result is true.
func (g *guard) isOperator(r *http.Request) bool {
	peer, _ := r.Context().Value(peerKey{}).(*peerState)
	if peer != nil && peer.operator {
		return true
	}
	client, err := netip.ParseAddrPort(r.RemoteAddr)
	server, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	operator := err == nil && ok && g.IsOperator != nil && g.IsOperator(client, server.AddrPort())
	if peer != nil {
		peer.operator = operator
	}
	return operator
}

// peerState is what is known about the process at the other end of a connection. The requests of a
// connection do not overlap.
type peerState struct{ operator bool }

type peerKey struct{}

func withPeerState(ctx context.Context) context.Context {
	return context.WithValue(ctx, peerKey{}, &peerState{})
}

// IsProxied reports whether a request shows signs of a reverse proxy. A local client that forges them
// is treated like a client on an unknown machine. The addresses in such headers are never trusted.
func IsProxied(r *http.Request) bool {
	for name := range r.Header {
		if name == "Forwarded" || name == "Via" || name == "X-Real-Ip" || strings.HasPrefix(name, "X-Forwarded-") {
			return true
		}
	}
	if !r.ProtoAtLeast(1, 1) {
		return true // by default, nginx adds no header, but before version 1.29.7 it uses HTTP/1.0
	}
	// A tunnel or a TCP proxy adds nothing, but its clients name a host other than the loopback address.
	name := hostName(r.Host)
	named, err := netip.ParseAddr(name)
	local := isListed(name, []string{"localhost", "*.localhost"}) || (err == nil && (named.IsLoopback() || named.IsUnspecified()))
	return addressOf(r).IsLoopback() && !local
}
