package listen

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"io"
	"log/slog"
	"math/big"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"cairn/platform/discovery"
)

// opened is a door on loopback that accepts.
func opened(t *testing.T, cfg Config, serve func(*Conn)) *Listener {
	t.Helper()
	cfg.What, cfg.Log = "test connection", slog.New(slog.DiscardHandler)
	if cfg.Listen == nil {
		cfg.Listen = net.Listen
	}
	if cfg.Address == "" {
		cfg.Address = "127.0.0.1:0"
	}
	d := New(cfg, serve)
	if err := d.Open(); err != nil {
		t.Fatal(err)
	}
	d.Start()
	t.Cleanup(func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
		d.Wait()
	})
	return d
}

func dial(t *testing.T, d *Listener) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", d.Address().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// echo answers each byte until the client goes.
func echo(g *Conn) { _, _ = io.Copy(g.Conn, g.Conn) }

// served tells whether a connection is answered. One that is refused ends.
func served(t *testing.T, c net.Conn) bool {
	t.Helper()
	_ = c.SetDeadline(time.Now().Add(10 * time.Second))
	if _, err := c.Write([]byte{7}); err != nil {
		return false
	}
	var b [1]byte
	_, err := io.ReadFull(c, b[:])
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal("neither served nor ended")
	}
	return err == nil
}

func TestPlacesAreBounded(t *testing.T) {
	for _, test := range []struct {
		name   string
		places *Slots
		reason Reason
	}{
		{"in all", &Slots{Max: 2}, Full},
		{"from one address", &Slots{PerAddressMax: 2}, FullAddress},
	} {
		t.Run(test.name, func(t *testing.T) {
			refused := make(chan Reason, 1)
			d := opened(t, Config{Slots: test.places, Refused: func(r Reason) { refused <- r }}, echo)
			first, second := dial(t, d), dial(t, d)
			if !served(t, first) || !served(t, second) {
				t.Fatal("there was place for two")
			}
			if served(t, dial(t, d)) {
				t.Fatal("a third was served")
			}
			if r := <-refused; r != test.reason {
				t.Errorf("refused for %q", r)
			}
			_ = first.Close()
			for deadline := time.Now().Add(10 * time.Second); test.places.Open() == 2; time.Sleep(time.Millisecond) {
				if time.Now().After(deadline) {
					t.Fatal("the place is not free again")
				}
			}
			if !served(t, dial(t, d)) {
				t.Error("the place that is free again is not given away")
			}
		})
	}
}

// Strangers push out each other, and nobody who belongs here.
func TestUnauthenticatedPeersTakeNoSlotOfMembers(t *testing.T) {
	places := &Slots{Max: 1, UnauthenticatedMax: 2}
	known := make(chan bool, 8)
	d := opened(t, Config{Slots: places}, func(g *Conn) {
		var b [1]byte
		for {
			if _, err := io.ReadFull(g.Conn, b[:]); err != nil {
				return
			}
			if b[0] == 'm' {
				known <- g.Known()
			}
			if _, err := g.Conn.Write(b[:]); err != nil {
				return
			}
		}
	})
	member := dial(t, d)
	if _, err := member.Write([]byte{'m'}); err != nil || !<-known {
		t.Fatal("a member gets no place", err)
	}
	if _, err := io.ReadFull(member, make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	var unauthenticated []net.Conn
	for range 5 {
		c := dial(t, d)
		if !served(t, c) {
			t.Fatal("a new stranger is not heard")
		}
		unauthenticated = append(unauthenticated, c)
	}
	for i, c := range unauthenticated {
		if got, want := served(t, c), i >= 3; got != want {
			t.Errorf("stranger %d of 5 is served: %v", i+1, got)
		}
	}
	if !served(t, member) {
		t.Error("strangers took a member's place")
	}
	last := unauthenticated[4]
	if _, err := last.Write([]byte{'m'}); err != nil || <-known {
		t.Error("more members than places", err)
	}
}

// certificate is a fresh one, by itself.
func certificate(t *testing.T, name string) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	form := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, form, form, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

// overTLS is a handshake that wants a certificate.
func overTLS(t *testing.T) Handshake {
	cfg := &tls.Config{Certificates: []tls.Certificate{certificate(t, "server")}, ClientAuth: tls.RequireAnyClientCert}
	return func(ctx context.Context, c net.Conn) (net.Conn, *x509.Certificate, error) {
		s := tls.Server(c, cfg)
		if err := s.HandshakeContext(ctx); err != nil {
			return nil, nil, err
		}
		return s, s.ConnectionState().PeerCertificates[0], nil
	}
}

func dialTLS(t *testing.T, d *Listener) *tls.Conn {
	t.Helper()
	//nolint:gosec // the test looks at the client's certificate, not at the server's
	return tls.Client(dial(t, d), &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{certificate(t, "sensor-7")}})
}

func TestTheHandshakeTellsWhoItIs(t *testing.T) {
	names := make(chan string, 1)
	d := opened(t, Config{Handshake: overTLS(t), HandshakeTimeout: 10 * time.Second}, func(g *Conn) {
		names <- g.Certificate.Subject.CommonName
		echo(g)
	})
	if !served(t, dialTLS(t, d)) {
		t.Fatal("not served")
	}
	if name := <-names; name != "sensor-7" {
		t.Errorf("it is %q", name)
	}
}

// Whoever connects and says nothing is let go when the handshake's time is over, and keeps nobody
// else waiting.
func TestSilenceEndsAHandshake(t *testing.T) {
	t.Parallel()
	d := opened(t, Config{Handshake: overTLS(t), HandshakeTimeout: time.Hour}, echo)
	dial(t, d)
	if !served(t, dialTLS(t, d)) {
		t.Fatal("one that is silent keeps others out")
	}
	silent := dial(t, opened(t, Config{Handshake: overTLS(t), HandshakeTimeout: 10 * time.Millisecond}, echo))
	_ = silent.SetDeadline(time.Now().Add(10 * time.Second))
	if _, err := io.ReadAll(silent); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("it may be silent for ever")
	}
}

// The other side learns of an abort by a reset, also through TLS.
func TestAbortResets(t *testing.T) {
	for name, handshake := range map[string]Handshake{"plain": nil, "TLS": overTLS(t)} {
		t.Run(name, func(t *testing.T) {
			d := opened(t, Config{Handshake: handshake, HandshakeTimeout: 10 * time.Second}, func(g *Conn) {
				_, _ = io.ReadFull(g.Conn, make([]byte, 1))
				Abort(g.Conn)
			})
			var c net.Conn
			if c = dial(t, d); handshake != nil {
				c = dialTLS(t, d)
			}
			_ = c.SetDeadline(time.Now().Add(10 * time.Second))
			if _, err := c.Write([]byte{7}); err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadAll(c); !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("it ends with %v", err)
			}
		})
	}
}

func TestAListenerMoves(t *testing.T) {
	t.Parallel()
	d := opened(t, Config{}, echo)
	before := dial(t, d)
	if !served(t, before) {
		t.Fatal("not served")
	}
	old := d.Address().String()
	next, err := net.Listen("tcp", "127.0.0.1:0") // somebody has the next address for a while
	if err != nil {
		t.Fatal(err)
	}
	address := next.Addr().String()
	d.MoveTo(address)
	for deadline := time.Now().Add(10 * time.Second); d.Address() != nil; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("it does not give up the old address, for which whoever has the new one may wait")
		}
	}
	_ = next.Close()
	for deadline := time.Now().Add(10 * time.Second); d.Address() == nil || d.Address().String() != address; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("it listens at %v", d.Address())
		}
	}
	if !served(t, dial(t, d)) || !served(t, before) {
		t.Error("the new and the old connections are both served")
	}
	if c, err := net.Dial("tcp", old); err == nil {
		_ = c.Close()
		t.Error("it still listens at the old address")
	}
}

// While no interface has the new address, the door stays where it is.
func TestAListenerStaysWhileTheNetworkIsNotThere(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	looks, there := 0, false
	listen := func(network, address string) (net.Listener, error) {
		mu.Lock()
		defer mu.Unlock()
		if address != "later" {
			return net.Listen(network, address)
		}
		if looks++; !there {
			return nil, discovery.ErrNotYet
		}
		return net.Listen(network, "127.0.0.1:0")
	}
	d := opened(t, Config{Listen: listen}, echo)
	old := d.Address().String()
	d.MoveTo("later")
	until := func(what string, is func() bool) {
		t.Helper()
		for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(time.Millisecond) {
			mu.Lock()
			ok := is()
			mu.Unlock()
			if ok {
				return
			}
			if time.Now().After(deadline) {
				t.Fatal(what)
			}
		}
	}
	until("it tries again", func() bool { return looks >= 2 })
	if a := d.Address(); a == nil || a.String() != old || !served(t, dial(t, d)) {
		t.Fatalf("it listens at %v", a)
	}
	mu.Lock()
	there = true
	mu.Unlock()
	until("it moves once the address is there", func() bool { return d.Address().String() != old })
}

// out is a listener that has no descriptors left for some tries.
type out struct {
	net.Listener
	left int
}

func (o *out) Accept() (net.Conn, error) {
	if o.left--; o.left >= 0 {
		return nil, syscall.EMFILE
	}
	return o.Listener.Accept()
}

func TestAcceptGoesOnAfterAnError(t *testing.T) {
	d := opened(t, Config{Listen: func(network, address string) (net.Listener, error) {
		l, err := net.Listen(network, address)
		return &out{l, 3}, err
	}}, echo)
	if !served(t, dial(t, d)) {
		t.Error("not served")
	}
}

// A thousand refused connections are a few lines with a count, and not a thousand.
func TestRefusedConnectionsDoNotFillTheLog(t *testing.T) {
	var log bytes.Buffer
	places := &Slots{Max: 1}
	d := New(Config{What: "test connection", Slots: places, Log: slog.New(slog.NewTextHandler(&log, nil))}, echo)
	near, far := net.Pipe()
	d.Admit(far)
	for range 1000 {
		_, c := net.Pipe()
		d.Admit(c)
	}
	if lines := strings.Count(log.String(), "\n"); lines != 4 || !strings.Contains(log.String(), "times=1000") {
		t.Errorf("%d lines: %s", lines, log.String())
	}
	_ = near.Close()
	d.Wait()
}

// Each reason is in the log at once, however often another one was there before. What differs each
// time, or is the client's choice, makes no other reason.
func TestTheLogTellsEachReason(t *testing.T) {
	var log bytes.Buffer
	reasons := make(chan error, 1)
	d := New(Config{
		What: "test connection", Slots: &Slots{UnauthenticatedMax: 1}, Log: slog.New(slog.NewTextHandler(&log, nil)), HandshakeTimeout: time.Minute,
		Handshake: func(_ context.Context, c net.Conn) (net.Conn, *x509.Certificate, error) { return c, nil, <-reasons },
	}, func(*Conn) {})
	come := func() {
		_, c := net.Pipe()
		d.Admit(c)
	}
	for i := range 9 {
		for _, reason := range []string{"read tcp 192.0.2.%d:1: reset", "x509: ended on %d-01-01", "no rule is about \"CN=%d\"", "no certificate"} {
			reasons <- errors.New(strings.ReplaceAll(reason, "%d", strconv.Itoa(i)))
			come()
			d.Wait()
		}
	}
	if lines := strings.Count(log.String(), "\n"); lines != 4 {
		t.Errorf("%d lines: %s", lines, log.String())
	}
	come()
	come() // the first has to go
	reasons <- io.EOF
	reasons <- io.EOF
	d.Wait()
	if text := log.String(); !strings.Contains(text, "more than 1 connections are unauthenticated") {
		t.Error(text)
	}
}
