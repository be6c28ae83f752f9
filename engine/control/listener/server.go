package listener

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/authority"
	"cairn/engine/auth/policy"
	"cairn/platform/admission"
	"cairn/platform/listen"
	"cairn/platform/observe"
)

// server is a listener for a protocol other than HTTP. TLS and plaintext share its port.
type server struct {
	spec         Spec
	deps         *Deps
	acceptor     *listen.Listener
	slots        *listen.Slots
	certificates *authority.Policy
	tls          *tls.Config
	passwords    *auth.Passwords
	recent       policy.Recent
	logLimit     observe.LogLimiter
	admitted     sync.Map // the *Conn that have passed Login, as keys

	ctx     context.Context // canceled by Close
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func openServer(spec Spec, slots *listen.Slots, deps *Deps) (*server, error) {
	a := deps.Accounts
	s := &server{spec: spec, deps: deps, slots: slots, certificates: authority.Optional(a.CA.NodeCertificate, a.CA.Authority, a.Users)}
	if spec.Keys != nil {
		presentOwn(s.certificates, spec.Keys)
	}
	s.tls, s.passwords = forBrowsers(s.certificates.LenientConfig()), auth.NewPasswords(a.Users, s.now)
	if spec.Protocol == MQTT {
		s.passwords = auth.NewMQTTPasswords(a.Users, s.now)
	}
	s.acceptor = listen.New(listen.Config{
		What: spec.Name + " connection", Address: spec.Address, Listen: deps.Listen, Log: deps.Log,
		Slots: slots, QueueBursts: true,
		Handshake: s.detectTLS, HandshakeTimeout: loginTimeout, Logins: a.Logins,
	}, s.serve)
	if err := s.acceptor.Open(); err != nil {
		return nil, errors.Join(err, s.acceptor.Close())
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.running.Go(s.run)
	return s, nil
}

// Close implements io.Closer.
func (s *server) Close() error {
	s.cancel()
	s.running.Wait()
	err := s.acceptor.Close()
	s.acceptor.Wait()
	return err
}

func (s *server) now() time.Duration { return s.deps.Clock.Now().Mono }

// run accepts connections once the node is ready, and closes those of deleted users.
func (s *server) run() {
	ready, changes := s.deps.Ready, s.deps.Accounts.Users.Watch()
	for {
		select {
		case <-ready:
			ready = nil
			s.acceptor.Start()
		case <-changes:
			s.closeForbidden()
		case <-s.ctx.Done():
			return
		}
	}
}

// detectTLS implements listen.Handshake.
func (s *server) detectTLS(ctx context.Context, c net.Conn) (net.Conn, *x509.Certificate, error) {
	first, err := listen.FirstByte(ctx, c)
	switch {
	case errors.Is(err, io.EOF): // a health check, which is not worth a log line
		return c, nil, nil
	case err != nil:
		return nil, nil, err
	}
	stream := listen.Unread(c, first)
	if first == listen.TLSFirst {
		stream, err = admission.Handshake(ctx, stream, s.tls)
	} else {
		err = s.deps.Policy.For(s.spec.port(), listen.AddressOf(c).IsLoopback()).Check(true, false)
	}
	if err != nil && s.spec.HandshakeFailed != nil {
		s.spec.HandshakeFailed(c.RemoteAddr(), err)
	}
	return stream, nil, err
}

func (s *server) serve(g *listen.Conn) {
	c := &Conn{Conn: g.Conn, server: s, accepted: g, since: s.now()}
	c.expiry = time.AfterFunc(loginTimeout, c.abort)
	defer c.expiry.Stop()
	defer context.AfterFunc(s.ctx, c.abort)()
	s.spec.Serve(c)
	if _, was := s.admitted.LoadAndDelete(c); was {
		s.recent.Closed(c.describe(), s.now())
	}
}

func (s *server) closeForbidden() { s.abortIf(func(c *Conn) bool { return c.check() != nil }) }

func (s *server) abortIf(selected func(*Conn) bool) {
	for key := range s.admitted.Range {
		if c := key.(*Conn); selected(c) {
			c.abort()
		}
	}
}

func (s *server) clients() []policy.Client {
	var open []policy.Client
	ids := map[policy.Identity][]string{}
	for key := range s.admitted.Range {
		c := key.(*Conn)
		client := c.describe()
		open = append(open, client)
		ids[client.Identity] = append(ids[client.Identity], c.clientID)
	}
	return splitByID(s.recent.List(open, s.now()), ids)
}

// splitByID lists connected clients by their IDs. Disconnected clients have none, because many pick a
// random ID for each connection, and would displace the others from policy.Recent.
func splitByID(clients []policy.Client, ids map[policy.Identity][]string) (list []policy.Client) {
	for _, c := range clients {
		connections := map[string]int{}
		for _, id := range ids[c.Identity] {
			connections[id]++
		}
		if len(connections) == 0 {
			list = append(list, c)
		}
		for _, id := range slices.Sorted(maps.Keys(connections)) {
			c.ID, c.Connections = id, connections[id]
			list = append(list, c)
		}
	}
	return list
}
