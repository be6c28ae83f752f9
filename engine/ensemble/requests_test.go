package ensemble

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"
	"time"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
)

func serverLine(id uint64) quorum.Server {
	return quorum.Server{ID: int64(id), Host: fmt.Sprint("b", id), PeerPort: 2888, ElectionPort: 3888}
}

// request is one node's Deps.Request.
func (p port) request(to uint64, request []byte, done func([]byte, error)) {
	n := p.net
	n.s.Spawn("question", func() {}, func() {
		b := n.nodes[to]
		if b == nil || n.cut[p.from] || n.cut[to] {
			done(nil, errors.New("not reached"))
			return
		}
		b.HandleRequest(Caller{Server: p.from, Authenticated: b.cfg.Admit}, request, func(response []byte) {
			if n.slow {
				n.responses = append(n.responses, func() { done(response, nil) })
				return
			}
			n.s.Spawn("answer", func() {}, func() { done(response, nil) })
		})
	})
}

// inFlight is a network of nodes that ask before they begin, and their directories.
type inFlight struct {
	*network
	t    *testing.T
	dirs map[uint64]string
}

func newRequesting(t *testing.T, seed uint64, voters ...uint64) *inFlight {
	t.Helper()
	cryptotest.SetGlobalRandom(t, seed)
	a := &inFlight{network: newNetwork(scheduler(seed), voters...), t: t, dirs: map[uint64]string{}}
	a.requests, a.salt = true, seed
	t.Cleanup(func() {
		for _, b := range a.nodes {
			b.close()
		}
	})
	return a
}

// leader waits for a node that leads.
func (a *inFlight) leader(t *testing.T) *node {
	t.Helper()
	var found *node
	a.until("somebody leads", func() bool {
		for _, id := range slices.Sorted(maps.Keys(a.nodes)) {
			if b := a.nodes[id]; b.Serving() && b.Status().Role == "leader" {
				found = b
			}
		}
		return found != nil
	})
	return found
}

func (a *inFlight) start(ids ...uint64) {
	a.t.Helper()
	for _, id := range ids {
		if a.dirs[id] == "" {
			a.dirs[id] = tempDir(a.t)
		}
		a.nodes[id] = a.open(a.t, id, a.dirs[id])
	}
}

// begin starts nodes and waits until they serve.
func (a *inFlight) begin(ids ...uint64) {
	a.t.Helper()
	a.start(ids...)
	a.serving(ids...)
}

func (a *inFlight) stop(ids ...uint64) {
	for _, id := range ids {
		a.nodes[id].close()
		delete(a.nodes, id)
	}
}

// lose empties a node's directory.
func (a *inFlight) lose(id uint64) { a.dirs[id] = tempDir(a.t) }

func (a *inFlight) until(what string, f func() bool) {
	a.t.Helper()
	if a.s.RunUntil(60*time.Second, f) {
		return
	}
	for id, b := range a.nodes {
		a.t.Logf("box %d: %+v", id, b.Status())
	}
	a.t.Fatalf("it does not come to pass: %s", what)
}

func (a *inFlight) serving(ids ...uint64) {
	a.t.Helper()
	a.until(fmt.Sprint("boxes serve: ", ids), func() bool {
		return !slices.ContainsFunc(ids, func(id uint64) bool { return !a.nodes[id].Serving() })
	})
}

// put writes through some node that serves.
func (a *inFlight) put(path string) { a.t.Helper(); a.putBytes(path, 1) }

func (a *inFlight) putBytes(path string, size int) {
	a.t.Helper()
	done := false
	a.until("a write goes through", func() bool {
		for _, b := range a.nodes {
			if !done && b.Serving() && b.Status().Role == "leader" {
				b.Propose(Write{Entry: op(0, create(path, strings.Repeat("x", size), jute.Persistent))}, func(out Applied, err error) {
					done = done || err == nil && (out.Err == jute.OK || out.Err == jute.NodeExists)
				})
			}
		}
		a.s.RunFor(20 * time.Millisecond)
		return done
	})
}

func (a *inFlight) has(id uint64, path string) {
	a.t.Helper()
	a.until(fmt.Sprintf("box %d shows %s", id, path), func() bool {
		_, _, ok := a.nodes[id].get(path)
		return ok
	})
}

// reconfig changes the configuration.
func (a *inFlight) reconfig(joining, leaving string) {
	a.t.Helper()
	var code jute.Code
	var fault error
	responded := false
	a.leader(a.t).Reconfigure(jute.ReconfigRequest{Joining: joining, Leaving: leaving, CurConfigID: -1}, func(out Applied, err error) {
		code, fault, responded = out.Err, err, true
	})
	a.until("the change is answered", func() bool { return responded })
	if code != jute.OK || fault != nil {
		a.t.Fatal(code, fault)
	}
}

// observe starts a server beside the others and makes it an observer.
func (a *inFlight) observe(id uint64) {
	a.t.Helper()
	a.voters = append(slices.Clone(a.voters), id)
	a.start(id)
	a.s.RunFor(2 * time.Second)
	a.place(id, true)
}
