package accounts

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/authority"
	"cairn/engine/control/httpjson"
	"cairn/engine/control/metastore"
	"cairn/engine/httpserver"
)

// caTimeout is how long GET /ca.pem waits for the CA to be created.
const caTimeout = 5 * time.Second

var errCANeedsQuorum = errors.New("creating it requires a majority of the voters to be online")

// UserShown is one user in the response to POST /users.
type UserShown struct {
	Name       string   `json:"name"`
	Role       string   `json:"role,omitempty"`
	Mechanisms []string `json:"mechanisms"`
	// MQTTOnly means that the user still has the password that was imported from Mosquitto.
	MQTTOnly bool `json:"mqtt_only,omitempty"`
}

// Sections returns the HTTP routes. The CA certificate is public. The routes under /users require
// the admin role or, until the first user exists, a request from the node's own machine.
func (a *Accounts) Sections() []httpserver.Section {
	return []httpserver.Section{
		{Path: "/ca.pem", For: httpserver.Everybody, Title: "the CA certificate with which clients verify the nodes", Handler: http.HandlerFunc(a.serveCA)},
		{Path: "/users/certificate", Handler: httpjson.Call(a.serveCertificate)},
		{Path: "/users", Handler: httpserver.Command(a.serveUsers)},
		{Path: "/users/create", Handler: changeUser(a.CreateUser)},
		{Path: "/users/passwd", Handler: changeUser(a.SetPassword)},
		{Path: "/users/role", Handler: changeUser(a.setRole)},
		{Path: "/users/delete", Handler: changeUser(func(ctx context.Context, q UserChange) error { return a.Users.Delete(ctx, q.Name) })},
	}
}

// EnableTLS makes an HTTP listener accept TLS, with optional client certificates, once the CA
// exists. It starts creating the CA as soon as the first user exists, because remote logins require
// TLS.
func (a *Accounts) EnableTLS(cfg *httpserver.Config) {
	changes := a.Users.Watch()
	go func() {
		for !a.Users.Any() {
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

func (a *Accounts) serveCertificate(r *http.Request) (Certificate, error) {
	var q UserChange
	if err := httpjson.Decode(r, &q); err != nil {
		return Certificate{}, err
	}
	ctx, cancel := context.WithTimeoutCause(r.Context(), metastore.RequestTimeout, metastore.ErrTimeout)
	defer cancel()
	return a.IssueCertificate(ctx, q)
}

func (a *Accounts) serveUsers(w http.ResponseWriter, _ *http.Request) {
	users := []UserShown{}
	for _, u := range a.Users.All() {
		s := UserShown{Name: u.Name, Role: string(u.Role()), Mechanisms: u.Mechanisms(), MQTTOnly: u.MQTTOnly()}
		if u.ZooKeeper() {
			s.Mechanisms = append(s.Mechanisms, auth.DigestMD5)
		}
		users = append(users, s)
	}
	httpjson.Write(w, users)
}

func changeUser(change func(context.Context, UserChange) error) http.Handler {
	return httpjson.Action(func(r *http.Request) error {
		var q UserChange
		if err := httpjson.Decode(r, &q); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeoutCause(r.Context(), metastore.RequestTimeout, metastore.ErrTimeout)
		defer cancel()
		return change(ctx, q)
	})
}
