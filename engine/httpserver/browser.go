package httpserver

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// A web page can make its visitor's browser send requests to a node, even to a node on loopback, and
// the browser adds any password that it remembers. There are two such attacks:
//
//   - DNS rebinding: the page's own host name starts to resolve to the node's address, so the page
//     can read the responses. The Host header still names the page's host.
//   - A cross-site request: the page cannot read the response, but the request has its effect.
//
// The checks apply only to browsers. Other clients may use any host name, as they do behind a proxy.

// fromBrowser reports whether a web browser sent the request.
//
// Browsers send Sec-Fetch-Site only to HTTPS and localhost URLs, and some let a page replace
// User-Agent. But they always send Accept-Language, which a page can change and not remove. The fetch
// function of Node.js sends that header too, and is recognized by Sec-Fetch-Mode without
// Sec-Fetch-Site: a page can set neither.
func fromBrowser(h http.Header) bool {
	has := func(name string) bool { _, ok := h[name]; return ok }
	if has("Origin") || has("Sec-Fetch-Site") || has("Accept-Language") && !has("Sec-Fetch-Mode") {
		return true
	}
	// PowerShell and many monitoring services also begin their User-Agent with "Mozilla/".
	agent := h.Get("User-Agent")
	return strings.HasPrefix(agent, "Mozilla/") && !strings.Contains(agent, "PowerShell") && !strings.Contains(agent, "compatible;")
}

// hostName returns the host of a host[:port] string in lower case, without a trailing dot.
func hostName(authority string) string {
	return strings.TrimSuffix(strings.ToLower((&url.URL{Host: authority}).Hostname()), ".")
}

// isListed reports whether host is one of names. The name *.example.com matches every subdomain of
// example.com.
func isListed(host string, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		domain, wildcard := strings.CutPrefix(strings.TrimSuffix(strings.ToLower(name), "."), "*")
		return host == domain || wildcard && strings.HasSuffix(host, domain)
	})
}

// checkHost refuses a browser's request for a host name that another site could control.
func (g *guard) checkHost(r *http.Request) *Refusal {
	host := hostName(r.Host)
	if _, err := netip.ParseAddr(host); err == nil || isListed(host, []string{"localhost", "*.localhost"}) ||
		g.HostNames != nil && isListed(host, g.HostNames()) {
		return nil
	}
	return &Refusal{http.StatusForbidden, fmt.Sprintf("browsers may not use the host name %.255q for this node, as a protection against DNS rebinding: "+
		"use the node's IP address, or add the name to the node's http-hosts setting", host)}
}

// initiator says what made a browser send a request.
type initiator uint8

const (
	unknownInitiator initiator = iota // the user typed the URL, or a page has withheld its own URL
	trustedInitiator                  // the user, or a page that the node has served
	foreignInitiator                  // a page with another origin
)

func initiatorOf(r *http.Request) initiator {
	switch r.Header.Get("Sec-Fetch-Site") {
	case "same-origin", "none":
		return trustedInitiator
	case "":
	default:
		return foreignInitiator
	}
	for _, name := range [...]string{"Origin", "Referer"} {
		if text := r.Header.Get(name); text != "" {
			if page, err := url.Parse(text); err == nil && strings.EqualFold(page.Host, r.Host) {
				return trustedInitiator
			}
			return foreignInitiator
		}
	}
	return unknownInitiator
}

// checkBrowser refuses DNS rebinding and cross-site requests. A link on another site, such as a
// dashboard, may still lead to a route that only shows a status.
func (g *guard) checkBrowser(s *Section, r *http.Request) *Refusal {
	if g.Trusted || !fromBrowser(r.Header) {
		return nil
	}
	if no := g.checkHost(r); no != nil {
		return no
	}
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	mode := r.Header.Get("Sec-Fetch-Mode")
	followsLink := reads && s.For != Admins && r.Header.Get("Origin") == "" && (mode == "" || mode == "navigate")
	switch by := initiatorOf(r); {
	case by == trustedInitiator, by == unknownInitiator && reads, followsLink:
		return nil
	}
	return &Refusal{http.StatusForbidden, "cross-origin requests are not allowed"}
}

// WithSideEffects wraps a handler that changes state, or is expensive, even for a GET request. The
// result refuses a browser's request unless its headers prove that no other site has caused it.
func WithSideEffects(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if fromBrowser(r.Header) && initiatorOf(r) != trustedInitiator {
			http.Error(w, "this request has side effects, and another site may have made the browser send it: use a client such as curl", http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, r)
	})
}
