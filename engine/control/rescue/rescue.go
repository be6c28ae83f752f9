// Package rescue lets an admin into the HTTP port of a machine whose cluster does not work yet, or no
// longer. Such a machine may have neither the cluster's CA nor its users.
//
// The package stores nothing and starts no goroutine.
package rescue

import (
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"strings"
	"sync"

	"cairn/engine/auth"
	"cairn/engine/auth/authority"
	"cairn/engine/httpserver"
	"cairn/platform/identity"
)

// User logs in with the join secret as its password, on a machine with the cairn image.
const User = "rescue"

// Users returns the admins of a machine without a cluster: User, and that of its settings, if any.
func Users(secret identity.Secret, name, password, hash string) (*auth.Users, error) {
	users := auth.New(new(auth.Memory))
	err := users.Create(context.Background(), User, secret.Text(), auth.Admin, false)
	switch {
	case name == "" || name == User:
	case hash != "":
		err = errors.Join(err, users.CreateHashed(context.Background(), name, hash, auth.Admin))
	default:
		err = errors.Join(err, users.Create(context.Background(), name, password, auth.Admin, false))
	}
	return users, err
}

// TemporaryTLS implements httpserver.Config.TLS with a CA that exists only in memory. It creates
// the keys for the first client.
func TemporaryTLS(names func() []string) func() *tls.Config {
	issuer := sync.OnceValues(func() (*authority.Server, error) {
		ca, err := authority.New("cairn node without a cluster")
		if err != nil {
			return nil, err
		}
		return ca.Server(names)
	})
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	config.GetCertificate = func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		server, err := issuer()
		if err != nil {
			return nil, err
		}
		return server.Certificate(hello)
	}
	return func() *tls.Config { return config }
}

// AcceptSecret opens the machine's routes to a client that proves the join secret in its TLS handshake,
// as a joining node does. That grants nothing new: the secret is enough to create an admin.
func AcceptSecret(cfg *httpserver.Config, secret func() (identity.Secret, bool)) {
	join := func() (*tls.Config, error) {
		s, ok := secret()
		if !ok {
			return nil, errors.New("this node has no join secret")
		}
		return identity.Join(s)
	}
	usual, temporary := cfg.TLS, TemporaryTLS(cfg.HostNames)
	selector := &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if identity.RequestsJoin(hello) {
			return join()
		}
		config := usual()
		if config == nil {
			return temporary(), nil
		}
		if config.GetConfigForClient != nil {
			if own, err := config.GetConfigForClient(hello); own != nil || err != nil {
				return own, err
			}
		}
		return config, nil
	}}
	cfg.TLS = func() *tls.Config { return selector }
	cfg.AdminByKey = func(c *tls.Conn, path string) bool {
		if !identity.Joins(c) || !IsMachineRoute(path) {
			return false
		}
		current, err := join() // the secret may have been replaced since the handshake
		return err == nil && current.VerifyConnection(c.ConnectionState()) == nil
	}
}

// IsMachineRoute reports whether a path manages one machine, and so works without a quorum.
func IsMachineRoute(path string) bool {
	return slices.ContainsFunc([]string{"/api/v1/appliance/", "/api/v1/cluster/recovery/", "/api/v1/cluster/rejoin/"}, func(prefix string) bool {
		return strings.HasPrefix(path+"/", prefix)
	})
}
