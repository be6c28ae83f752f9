package accounts

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"time"

	"cairn/engine/auth/authority"
	"cairn/engine/control/httpjson"
	"cairn/engine/httpserver"
)

// caTimeout is how long GET /ca.pem waits for the CA to be created.
const caTimeout = 5 * time.Second

var errCANeedsQuorum = errors.New("creating it requires a majority of the voters to be online")

// CASection returns the route /ca.pem, which is public.
func (a *Accounts) CASection() httpserver.Section {
	return httpserver.Section{
		Path: "/ca.pem", For: httpserver.Public, Title: "the CA certificate with which clients verify the nodes",
		Handler: http.HandlerFunc(a.serveCA),
	}
}

// EnableTLS makes an HTTP listener accept TLS, with optional client certificates, once the CA
// exists. It starts creating the CA as soon as the first user exists, because remote logins require
// TLS.
func (a *Accounts) EnableTLS(cfg *httpserver.Config) {
	changes := a.Users.Watch()
	go func() {
		for !a.Users.AnyLogin() {
			select {
			case <-changes:
			case <-a.CA.ctx.Done():
				return
			}
		}
		a.CA.Request()
	}()
	policy := &authority.Policy{Own: a.CA.NodeCertificate, Authority: a.CA.Authority, Users: a.Users}
	cfg.Certificate = policy.Client
	tlsConfig := policy.LenientConfig()
	cfg.TLS = func() *tls.Config {
		if a.CA.Authority() == nil {
			return nil
		}
		return tlsConfig
	}
}

func (a *Accounts) serveCA(w http.ResponseWriter, r *http.Request) {
	// The CA is created on first use, so it may not exist yet while the first TLS client is being
	// set up.
	if a.CA.Authority() == nil {
		ctx, cancel := context.WithTimeoutCause(r.Context(), caTimeout, errCANeedsQuorum)
		defer cancel()
		if err := a.CA.ensure(ctx); err != nil {
			httpjson.WriteStatus(w, fmt.Errorf("the cluster has no CA yet: %w", err), http.StatusNotFound)
			return
		}
	}
	w.Header().Set("Content-Type", "application/x-pem-file")
	_, _ = w.Write(a.CA.Authority().Certificate()) // fails only if the client has disconnected
}
