// Package claim keeps the replacement of a machine from serving clients before it has joined its
// cluster. Those clients know its address, and would write to a second cluster without noticing.
//
// An unused standalone node therefore searches the LAN for a cluster that lists its address, and resets
// client connections while it finds one. Such a hint is not authenticated, so a node that is in use only
// reports it. That happens if the replacement starts before its cluster. The package owns one goroutine.
package claim

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/control/bind"
	"cairn/engine/control/cluster"
	"cairn/engine/control/doctor"
)

const (
	// responseTime is how long clients wait for the first responses to a search. holdMax limits their
	// wait if the node is slow to tell whether it is in use.
	responseTime = 500 * time.Millisecond
	holdMax      = 3 * time.Second
	// searchInterval is the pause between searches. A claim ends after missesMax searches without it.
	searchInterval = 15 * time.Second
	missesMax      = 8
	// A node in use pauses for usedInterval once it has run for startTime, by when its site is usually up.
	usedInterval  = time.Minute
	startTime     = 10 * time.Minute
	retryInterval = 50 * time.Millisecond
)

// Search blocks for one search of the LAN. Whenever its result changes, it calls claimed with the
// address of a member whose cluster lists this machine, or with "".
type Search = func(ctx context.Context, claimed func(member string))

// Listen opens a listener.
type Listen = func(network, address string) (net.Listener, error)

// Guard decides whether a node accepts clients. A nil Guard always does.
type Guard struct {
	search  Search
	log     *slog.Logger
	exposed atomic.Bool  // other machines can reach a listener
	used    atomic.Bool  // the node is in use, which does not end
	member  atomic.Value // a string; see Search
	decided chan struct{}
	decide  func() // closes decided
}

// New returns a Guard, or nil if search is nil.
func New(search Search, log *slog.Logger) *Guard {
	if search == nil {
		return nil
	}
	g := &Guard{search: search, log: log, decided: make(chan struct{})}
	g.member.Store("")
	g.decide = sync.OnceFunc(func() { close(g.decided) })
	return g
}

// Wrap guards the listeners that other machines can reach.
func (g *Guard) Wrap(listen Listen) Listen {
	if g == nil || listen == nil {
		return listen
	}
	return func(network, address string) (net.Listener, error) {
		l, err := listen(network, address)
		if err != nil {
			return nil, err
		}
		if at, ok := l.Addr().(*net.TCPAddr); !ok || at.IP.IsLoopback() {
			return l, nil
		}
		g.exposed.Store(true)
		return bind.Filter(l, g.admit), nil
	}
}

// Start begins the searches in a goroutine of running, once the listeners are open. checkUnused is as
// cluster.CheckUnused, which may block until the ensemble closes. So stop does not wait.
func (g *Guard) Start(running *sync.WaitGroup, checkUnused func() error) (stop func() error) {
	ctx, cancel := context.WithCancel(context.Background())
	if g != nil {
		running.Go(func() { g.run(ctx, checkUnused) })
	}
	return func() error {
		cancel()
		return nil
	}
}

func (g *Guard) run(ctx context.Context, checkUnused func() error) {
	defer g.decide()
	defer g.member.Store("")
	began := time.Now()
	for misses := 0; g.exposed.Load() && ctx.Err() == nil; {
		if !g.checkUse(checkUnused) {
			backoff.Sleep(ctx, retryInterval)
			continue
		}
		time.AfterFunc(responseTime, g.decide)
		misses++
		g.search(ctx, func(member string) {
			misses = 0
			if g.checkUse(checkUnused) {
				g.setClaim(member)
			}
		})
		if misses >= missesMax {
			g.member.Store("")
		}
		pause := searchInterval
		if g.used.Load() && time.Since(began) > startTime {
			pause = usedInterval
		}
		backoff.Sleep(ctx, pause)
	}
}

// checkUse finds out whether the node is in use. It returns false if that is unknown.
func (g *Guard) checkUse(checkUnused func() error) bool {
	if g.used.Load() {
		return true
	}
	err := checkUnused()
	if errors.Is(err, cluster.ErrInUse) {
		g.used.Store(true)
		g.decide()
		return true
	}
	return err == nil
}

func (g *Guard) setClaim(member string) {
	switch before := g.member.Swap(member); {
	case before != "" || member == "":
	case g.used.Load():
		g.log.Error("this node serves clients alone, although a cluster lists its address as one of its nodes; see `cairn doctor`", "member", member)
	default:
		g.log.Warn("refusing clients, because a cluster lists this address as one of its nodes; run `cairn join`, or start with --expect 1", "member", member)
	}
}

// Facts implements health.FactSource.
func (g *Guard) Facts() func(*doctor.Facts) {
	return func(f *doctor.Facts) {
		if g != nil {
			f.Network.ClaimedBy, _ = g.member.Load().(string)
			f.Network.InUse = g.used.Load()
		}
	}
}

func (g *Guard) admit(net.Conn) bool {
	select {
	case <-g.decided:
	case <-time.After(holdMax):
		g.decide()
	}
	return g.used.Load() || g.member.Load() == ""
}
