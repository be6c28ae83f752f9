package zkserver

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"log/slog"
	"sync/atomic"
	"testing"

	"cairn/engine/auth"
	"cairn/engine/auth/authority"
	"cairn/engine/ensemble/jute"
)

// conns are users who come by their certificates and passwords.
type conns struct {
	*auth.Users
	*authority.Authority
	node *node
	tree *fleeting
}

// fleeting deletes a user right after somebody has looked at it for the last time that is left.
type fleeting struct {
	auth.Memory
	left atomic.Int32
}

// Get implements auth.Tree.
func (f *fleeting) Get(key string) (auth.Entry, bool) {
	e, ok := f.Memory.Get(key)
	if key == "anna" && f.left.Load() > 0 && f.left.Add(-1) == 0 {
		_ = f.Put(context.Background(), key, nil, &e) // the test sees whether it is gone
	}
	return e, ok
}

const connPassword = "correct horse"

// newConns has the admin anna and bert, who has no role.
func newConns(t *testing.T) *conns {
	t.Helper()
	a, err := authority.New("test")
	if err != nil {
		t.Fatal(err)
	}
	s, err := a.Server(func() []string { return nil })
	if err != nil {
		t.Fatal(err)
	}
	g := &conns{Authority: a, tree: new(fleeting)}
	g.Users = auth.New(g.tree)
	for name, role := range map[string]auth.Role{"anna": auth.Admin, "bert": auth.NoRole} {
		if err := g.Alter(t.Context(), name, func(u auth.User) (auth.User, error) {
			return u.WithRole(role).WithZooKeeper(connPassword).WithPassword(connPassword)
		}); err != nil {
			t.Fatal(err)
		}
	}
	policy := &authority.Policy{Own: s.Certificate, Authority: func() *authority.Authority { return a }, Users: g.Users, Clients: tls.RequestClientCert}
	g.node = startWith(t, func(c *Config) { c.Unified = true }, func(d *Deps) { d.Users, d.TLS = g.Users, policy })
	return g
}

// byCertificate is a connection of a user; nothing was said on it but TLS.
func (g *conns) byCertificate(t *testing.T, name string) *client {
	t.Helper()
	id, err := g.NewCertificates(t.Context(), name, false)
	if err != nil {
		t.Fatal(err)
	}
	text, err := g.Authority.User(name, id)
	if err != nil {
		t.Fatal(err)
	}
	key, _ := pem.Decode(text)
	pair, err := tls.X509KeyPair(text, pem.EncodeToMemory(key))
	if err != nil {
		t.Fatal(err)
	}
	c := g.node.dial(t)
	c.conn = tls.Client(c.conn, &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{pair}}) // it is about the client
	return c
}

// respond is the client's last message of a login by a password.
func (g *conns) respond(t *testing.T, c *client, name string) []byte {
	t.Helper()
	challenge := c.must(1, jute.OpSASL, (&jute.SASLToken{Token: []byte{}}).Append(nil))
	_, last, err := auth.RespondDigestMD5(jute.NewReader(challenge.body).Buffer(), name, connPassword)
	if err != nil {
		t.Fatal(err)
	}
	return (&jute.SASLToken{Token: last}).Append(nil)
}

var opening = &jute.ConnectRequest{TimeoutMs: 10_000, Passwd: make([]byte, 16), HasReadOnly: true}

// Who has shown to be two users ends with either: the rights of both are on the connection.
func TestConnectionOfTwoUsersEndsWithEither(t *testing.T) {
	for _, gone := range []string{"anna", "bert"} {
		g := newConns(t)
		c := g.byCertificate(t, "anna")
		c.handshake(opening)
		c.must(2, jute.OpSASL, g.respond(t, c, "bert"))
		if r := c.call(3, jute.OpGetData, watchBody("/cairn/kafka", false)); r.Err != jute.NoNode {
			t.Errorf("an admin, after another login without a role: %v", r.Err)
		}
		if err := g.Delete(t.Context(), gone); err != nil {
			t.Fatal(err)
		}
		g.Changed()
		c.closed()
	}
}

// A user who is deleted amid the login does not get in: nobody would end the connection.
func TestDeletedAmidTheLogin(t *testing.T) {
	g := newConns(t)
	c := g.node.connect(t, 10_000)
	last := g.respond(t, c, "bert")
	if err := g.Delete(t.Context(), "bert"); err != nil {
		t.Fatal(err)
	}
	if r := c.call(2, jute.OpSASL, last); r.Err != jute.AuthFailed {
		t.Errorf("by a password: %v", r.Err)
	}
	c = g.byCertificate(t, "anna")
	g.tree.left.Store(2) // the first is the handshake's
	c.write(opening.Append(nil))
	c.closed()
	if _, there := g.Find("anna"); there {
		t.Error("the user was not deleted amid the login")
	}
}

// Whoever fails to authenticate again and again, or says what no client does, does not fill the log,
// which may lie on flash.
func TestUnauthenticatedPeersDoNotFillTheLog(t *testing.T) {
	var lines atomic.Int32
	logged := func(d *Deps) {
		o := *d.Observer
		o.Log = slog.New(slog.NewTextHandler(writerFunc(func(p []byte) (int, error) { lines.Add(1); return len(p), nil }), nil))
		d.Observer = &o
	}
	b := startWith(t, nil, logged)
	for range 50 { // fewer than may be connected
		c := b.connect(t, 10_000)
		if r := c.call(jute.XidAuth, jute.OpAuth, (&jute.AuthPacket{Scheme: "nothing"}).Append(nil)); r.Err != jute.AuthFailed {
			t.Fatal(r.Err)
		}
	}
	if n := lines.Load(); n < 1 || n > 5 {
		t.Errorf("50 failures make %d lines", n)
	}
	b = startWith(t, nil, logged)
	lines.Store(0)
	for range 50 {
		c := b.dial(t)
		c.write([]byte("GET"))
		c.closed()
	}
	if n := lines.Load(); n < 1 || n > 5 {
		t.Errorf("50 connections with something else make %d lines", n)
	}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }
