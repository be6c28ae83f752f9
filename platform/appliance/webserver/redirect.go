package webserver

import (
	"net"
	"net/http"
	"net/url"
	"time"
)

const redirectTimeout = 10 * time.Second

// Redirect returns a server for port 80 that sends browsers to the console, on the host that they have
// asked for. The redirect is temporary, because a factory reset brings the setup back.
func Redirect(scheme, port string) *http.Server {
	return &http.Server{
		Addr: ":80", ReadTimeout: redirectTimeout, WriteTimeout: redirectTimeout,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			host := (&url.URL{Host: r.Host}).Hostname()
			to := url.URL{Scheme: scheme, Host: net.JoinHostPort(host, port), Path: "/ui/"}
			http.Redirect(w, r, to.String(), http.StatusFound)
		}),
	}
}
