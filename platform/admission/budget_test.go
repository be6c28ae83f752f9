package admission

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"cairn/platform/observe"
)

func oneCPU() *Budget { return New(1, waitingReserve, observe.Discard().Metrics) }

func connect(t *testing.T, q *Queue) (l *Login, client net.Conn) {
	server, client := net.Pipe()
	t.Cleanup(func() { _ = client.Close() })
	return q.Login(server, nil), client
}

func async(f func() error) chan error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	synctest.Wait()
	return done
}

func step(l *Login) chan error { return async(func() error { return l.Do(func() {}) }) }

// block takes a turn that does not end.
func block(t *testing.T, q *Queue) {
	l, _ := connect(t, q)
	async(func() error { return l.Do(func() { <-t.Context().Done() }) })
}

const handshakeTimeout = time.Second

// serveTLS starts a server's handshake, and returns the client's end.
func serveTLS(t *testing.T, q *Queue) (net.Conn, chan error) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	cfg := &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
	l, client := connect(t, q)
	return client, async(func() error {
		ctx, cancel := context.WithTimeout(NewContext(t.Context(), l), handshakeTimeout)
		defer cancel()
		_, err := Handshake(ctx, l.conn, cfg)
		return err
	})
}

func dialTLS(c net.Conn) {
	async(tls.Client(c, &tls.Config{InsecureSkipVerify: true}).Handshake) //nolint:gosec // the server is ours
}

func TestStalledPeersHoldNoTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		dialTLS(near)
		hello, err := readHello(t.Context(), far)
		if err != nil {
			t.Fatal(err)
		}
		q := oneCPU().Queue(t.Context(), 3)
		var stalled []chan error
		for i, sent := range []int{0, 1, len(hello) - 1, len(hello), len(hello)} {
			client, done := serveTLS(t, q)
			_, _ = client.Write(hello[:sent])
			if stalled = append(stalled, done); i == 4 { // the other one does not even read
				go func() { _, _ = io.Copy(io.Discard, client) }()
			}
		}
		began := time.Now()
		client, done := serveTLS(t, q)
		dialTLS(client)
		if err := <-done; err != nil || time.Since(began) > 0 {
			t.Errorf("the handshake has ended after %v: %v", time.Since(began), err)
		}
		for i, done := range stalled {
			if err := <-done; !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("peer %d: %v", i, err)
			}
		}
	})
}

func TestWaitingDoesNotCountAgainstTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := oneCPU()
		q := b.Queue(t.Context(), 8)
		block(t, q)
		client, done := serveTLS(t, q)
		dialTLS(client)
		if err := <-done; err != nil || b.Status().LongestWait != turnMax {
			t.Errorf("%v, %+v", err, b.Status())
		}
		time.Sleep(recent)
		if got := b.Status(); got != (Status{WaitingMax: waitingReserve}) {
			t.Errorf("later: %+v", got)
		}
	})
}

func TestDroppedLoginsAreClosedAndCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := oneCPU()
		q := b.Queue(t.Context(), 1)
		stalled, first := connect(t, q)
		<-step(stalled)
		abandoned, second := connect(t, q)
		abandoned.entry.gone = func() bool { return true }
		if err := abandoned.Do(func() { t.Error("work for a client that is gone") }); !errors.Is(err, errAbandoned) {
			t.Error(err)
		}
		next, _ := connect(t, q)
		if err := <-step(next); err != nil || !errors.Is(stalled.Close(), errStalled) {
			t.Errorf("the stalled login was not replaced: %v", err)
		}
		_, _ = io.Copy(io.Discard, io.MultiReader(first, second)) // returns only if both are closed
		if b.abandoned.Get() != 1 || b.evicted.Get() != 1 {
			t.Errorf("%d abandoned, %d evicted", b.abandoned.Get(), b.evicted.Get())
		}
	})
}

func TestAFullQueueStopsOnlyItsListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := oneCPU()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		q, other := b.Queue(ctx, 8), b.Queue(t.Context(), 8)
		block(t, other)
		var last *Login
		var waits []chan error
		for range waitingReserve {
			last, _ = connect(t, q)
			waits = append(waits, step(last))
		}
		accepts := async(func() error { q.AwaitSpace(); return nil })
		if other.AwaitSpace(); len(accepts) > 0 {
			t.Error("the full listener accepts")
		}
		_ = last.Close()
		<-accepts
		stop()
		for _, done := range waits {
			if err := <-done; !errors.Is(err, net.ErrClosed) {
				t.Errorf("after the listener has closed: %v", err)
			}
		}
		if got := b.Status(); got != (Status{WaitingMax: waitingReserve}) {
			t.Errorf("%+v", got)
		}
	})
}

func TestOtherHashingTakesATurnBeforeNewLogins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := oneCPU()
		q := b.Queue(t.Context(), 8)
		block(t, q)
		block(t, q)
		var at time.Duration
		if b.Do(func() { at = b.now() }); at != turnMax {
			t.Errorf("the work ran after %v, want %v", at, turnMax)
		}
	})
}

func TestFailuresAreReportedUntilTheyStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := oneCPU()
		q := b.Queue(t.Context(), 8)
		check := func(count int, reason string) {
			t.Helper()
			if got := b.Status().Failures; got.Count != count || got.Reason != reason {
				t.Errorf("%+v, want %d and %q", got, count, reason)
			}
			time.Sleep(failuresGap / 2)
		}
		l, _ := connect(t, q)
		l.Fail()
		check(1, reasonCredentials)
		client, done := serveTLS(t, q)
		_, _ = io.WriteString(client, "GET / HTTP/1.1\r\n")
		<-done
		check(2, reasonHandshake)
		client, done = serveTLS(t, q)
		_, _ = client.Write([]byte{recordHandshake, 3, 1, 0, 1, 1})
		<-done
		check(3, reasonStalled)
		check(3, reasonStalled)
		check(0, "")
	})
}
