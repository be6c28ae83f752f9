package setup

import (
	"crypto/tls"
	"mime"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

var (
	errSubnet = refuse(http.StatusForbidden, "a new machine can be set up only from its own subnet")
	errHost   = refuse(http.StatusForbidden, "open the setup at http://cairn.local or at the machine's IP address")
	errOrigin = refuse(http.StatusForbidden, "cross-origin requests are not allowed")
	errOwner  = refuse(http.StatusUnauthorized, "this browser has not claimed the machine")
)

// guard refuses other subnets, DNS rebinding and cross-site requests.
func (s *Server) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		remote, _ := netip.ParseAddrPort(r.RemoteAddr) // the zero address is in no subnet
		switch {
		case !sameSubnet(s.deps.Peers.Networks(), localAddress(r), remote.Addr().Unmap()):
			respond(w, nil, errSubnet)
		case !ownHost(hostOf(r), s.deps.Name(), localAddress(r)):
			respond(w, nil, errHost)
		case strings.HasPrefix(r.URL.Path, "/setup/") && !sameOrigin(r):
			respond(w, nil, errOrigin)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// sameSubnet reports whether a client is in the subnet of the address to which it has connected.
func sameSubnet(networks []netip.Prefix, local, remote netip.Addr) bool {
	if local.IsLinkLocalUnicast() && remote.IsLinkLocalUnicast() {
		return true // routers do not forward these
	}
	return slices.ContainsFunc(networks, func(p netip.Prefix) bool {
		return p.Addr() == local && p.Contains(remote)
	})
}

// ownHost accepts only names that public DNS cannot have, and no address of a forwarded port.
func ownHost(host, name string, local netip.Addr) bool {
	if a, err := netip.ParseAddr(host); err == nil {
		return a.WithZone("") == local
	}
	return host == sharedName+".local" || (name != "" && host == name+".local")
}

// sameOrigin reports whether a request is from the setup page or from a program. Another site's form
// cannot send these content types, and its scripts would need a preflight response.
func sameOrigin(r *http.Request) bool {
	if origin := r.Header.Get("Origin"); origin != "" && !strings.EqualFold(origin, "https://"+r.Host) {
		return false
	}
	if !slices.Contains([]string{"", "same-origin", "none"}, r.Header.Get("Sec-Fetch-Site")) {
		return false
	}
	kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")) // a malformed type matches nothing
	return r.Method == http.MethodGet || kind == "application/json" || kind == "application/octet-stream"
}

// forOwner admits only the browser that has sent the order, and keeps the ports open for it.
func (s *Server) forOwner(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if p := s.currentPlan(); p == nil || !equal(p.ID, idOf(tokenOf(r))) {
			respond(w, nil, errOwner)
			return
		}
		if c, ok := r.Context().Value(connectionKey{}).(*tls.Conn); ok {
			c.NetConn().(interface{ Known() bool }).Known() // other clients cannot evict an upload now
		}
		s.keepOpen()
		next(w, r)
	}
}

func (s *Server) keepOpen() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closesAt != 0 {
		s.closesAt = s.deps.Uptime() + Window
	}
}

func tokenOf(r *http.Request) string {
	return strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
}

func hostOf(r *http.Request) string {
	return strings.TrimSuffix(strings.ToLower((&url.URL{Host: r.Host}).Hostname()), ".")
}

func localAddress(r *http.Request) netip.Addr {
	at, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return at.AddrPort().Addr().Unmap().WithZone("")
}

// ownAddress returns an address of this machine that the client can put into a URL.
func (s *Server) ownAddress(r *http.Request) netip.Addr {
	local := localAddress(r)
	if networks := s.deps.Peers.Networks(); local.Is6() && len(networks) > 0 {
		return networks[0].Addr() // IPv4 if there is one, and never link-local IPv6
	}
	return local
}
