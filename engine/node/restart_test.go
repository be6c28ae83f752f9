package node

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"
)

// Three nodes are upgraded in the same minute: they restart one after the other, each when the one
// before it serves again.
func TestNodesRestartInTurn(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := threeServers(t)
	type turn struct {
		id  uint64
		err error
	}
	turns := make(chan turn, 3)
	waits := make(chan string, 100)
	for id := uint64(1); id <= 3; id++ {
		n := s.nodes[id]
		go func() { turns <- turn{id, n.AcquireRestartLock(t.Context(), func(why string) { waits <- why })} }()
	}
	for i := range 3 {
		now := <-turns
		if now.err != nil {
			t.Fatal(now.err)
		}
		if i < 2 {
			why := <-waits
			for strings.Contains(why, "cannot do without") { // whose turn it is waits until the last one is back
				why = <-waits
			}
			if !strings.Contains(why, "restarts") {
				t.Errorf("another one waits because %s", why)
			}
		}
		select {
		case other := <-turns:
			t.Fatalf("node %d restarts, and so does node %d", now.id, other.id)
		default:
		}
		s.stop(now.id)
		s.open(now.id)
		s.ready(now.id)
		s.nodes[now.id].ReleaseRestartLock(t.Context())
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	over := errors.New("stopped")
	if err := s.nodes[1].restartLock().TryLock(ctx); err != nil {
		t.Fatal(err)
	}
	time.AfterFunc(0, func() { cancel(over) })
	if err := s.nodes[2].AcquireRestartLock(ctx, func(string) {}); !errors.Is(err, over) {
		t.Errorf("who waits and is stopped is told %v", err)
	}
}
