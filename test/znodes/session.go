package znodes

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"
)

const writersCount = 4

// Ledger is told what the clients see. They call it from their own goroutines.
type Ledger interface {
	// Violation is something that must not be.
	Violation(format string, args ...any)
}

// servers gives the addresses in turn for ever. go-zookeeper's own provider waits a second whenever
// it has tried all servers, which is longer than a node lives in some suites.
type servers struct {
	all  []string
	next atomic.Uint32
}

func (s *servers) Init([]string) error  { return nil }
func (s *servers) Len() int             { return len(s.all) }
func (s *servers) Next() (string, bool) { return s.all[int(s.next.Add(1)-1)%len(s.all)], false }
func (s *servers) Connected()           {}

// quiet drops go-zookeeper's log: it reports every kill.
type quiet struct{}

func (quiet) Printf(string, ...any) {}

// Connect opens a session that tries the servers in turn until one is there. Events may be nil.
func Connect(timeout time.Duration, events func(zk.Event), addresses ...string) (*zk.Conn, error) {
	dial := func(network, address string, timeout time.Duration) (net.Conn, error) {
		c, err := net.DialTimeout(network, address, timeout)
		if err != nil {
			time.Sleep(10 * time.Millisecond) // the pause of a client that polls
		}
		return c, err
	}
	conn, _, err := zk.Connect(addresses, timeout, zk.WithHostProvider(&servers{all: addresses}), zk.WithDialer(dial),
		zk.WithLogger(quiet{}), zk.WithEventCallback(func(e zk.Event) {
			if events != nil {
				events(e)
			}
		}))
	return conn, err
}

// Session is one ZooKeeper session that must outlive its servers, with an ephemeral znode that must
// too.
type Session struct {
	Conn    *zk.Conn
	base    string
	id      int64
	expired atomic.Bool
	writers []*Writer
}

// StartSession opens the session, makes the znode base, which must not be there, and starts writers
// below it.
func StartSession(ledger Ledger, base string, timeout time.Duration, addresses ...string) (*Session, error) {
	s := &Session{base: base}
	conn, err := Connect(timeout, func(e zk.Event) {
		if e.State == zk.StateExpired {
			s.expired.Store(true)
		}
	}, addresses...)
	if err != nil {
		return nil, err
	}
	s.Conn = conn
	if _, err := conn.Create(base, nil, 0, zk.WorldACL(zk.PermAll)); err != nil {
		conn.Close()
		return nil, fmt.Errorf("create %s: %w", base, err)
	}
	if _, err := conn.Create(s.alive(), nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll)); err != nil {
		conn.Close()
		return nil, fmt.Errorf("create %s: %w", s.alive(), err)
	}
	s.id = conn.SessionID()
	for i := range writersCount {
		w, err := StartWriter(ledger, conn, fmt.Sprintf("%s/%d", base, i))
		if err != nil {
			s.Close()
			return nil, err
		}
		s.writers = append(s.writers, w)
	}
	return s, nil
}

func (s *Session) alive() string { return s.base + "/alive" }

// SetPace has each writer wait after each operation. By default, they do not wait.
func (s *Session) SetPace(pace time.Duration) {
	for _, w := range s.writers {
		w.pace.Store(int64(pace))
	}
}

// Pause ends the writers.
func (s *Session) Pause() {
	for _, w := range s.writers {
		w.Stop()
	}
}

// Check has every writer compare what it knows, at a point where nothing of it is in doubt, and
// looks at the session and its ephemeral. When ctx ends before there is an answer, the session is
// given up: nothing else ends a client that the server will not have back.
func (s *Session) Check(ctx context.Context, ledger Ledger) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		for _, w := range s.writers {
			w.Check(ctx)
		}
		s.checkAlive(ledger)
	}()
	select {
	case <-done:
	case <-ctx.Done():
		ledger.Violation("session %#x has no answer: %v, its state is %v", s.id, ctx.Err(), s.Conn.State())
		s.Close()
		<-done
	}
}

func (s *Session) checkAlive(ledger Ledger) {
	if s.expired.Load() || s.Conn.SessionID() != s.id {
		ledger.Violation("session %#x was not taken up again: expired %v, now %#x", s.id, s.expired.Load(), s.Conn.SessionID())
		return
	}
	found, stat, err := s.Conn.Exists(s.alive())
	if err != nil || !found || stat.EphemeralOwner != s.id {
		ledger.Violation("%s, the ephemeral of session %#x: there %v, %+v, error %v", s.alive(), s.id, found, stat, err)
	}
}

// Znodes is how many operations on znodes were acknowledged.
func (s *Session) Znodes() int {
	n := 0
	for _, w := range s.writers {
		n += w.Acked()
	}
	return n
}

// Close ends the writers and the session.
func (s *Session) Close() {
	for _, w := range s.writers {
		w.cancel()
	}
	s.Conn.Close() // ends a writer's request that waits for a node that is not there
	s.Pause()
}
