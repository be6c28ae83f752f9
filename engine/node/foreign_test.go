package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cairn/engine/ensemble"
)

// withForeignCopy are three servers of which two lost their disks and founded an ensemble without
// the third, which has data and is started late.
func withForeignCopy(t *testing.T) *servers {
	t.Helper()
	s := threeServers(t)
	c := s.client()
	s.write(c, "/old")
	s.shows(1, "/old")
	c.Close()
	for id := uint64(1); id <= 3; id++ {
		s.stop(id)
	}
	for id := uint64(2); id <= 3; id++ {
		if err := os.RemoveAll(filepath.Join(s.configs[id].Data, "ensemble")); err != nil {
			t.Fatal(err)
		}
		s.open(id)
	}
	s.ready(2)
	s.ready(3)
	c = s.client()
	s.write(c, "/new")
	c.Close()
	s.open(1)
	deadline := time.Now().Add(timeout)
	for !strings.Contains(s.problem(1), "belongs to cluster") {
		if time.Now().After(deadline) {
			t.Fatalf("the third says %q", s.problem(1))
		}
		time.Sleep(10 * time.Millisecond)
	}
	select {
	case <-s.nodes[1].Ready():
		t.Fatal("a stranger serves")
	default:
	}
	s.stop(1)
	return s
}

func (s *servers) problem(id uint64) string {
	got := make(chan ensemble.Cluster, 1)
	s.nodes[id].ensemble.Cluster(func(c ensemble.Cluster, _ error) { got <- c })
	return (<-got).Problem
}

func (s *servers) discard(id uint64) {
	s.t.Helper()
	if err := Discard(Config{Data: s.configs[id].Data, Limits: s.configs[id].Limits}, testDeps()); err != nil {
		s.t.Fatal(err)
	}
}

// What a stranger holds is discarded on its operator's word: it joins the others.
func TestAForeignCopyIsDiscarded(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := withForeignCopy(t)
	s.discard(1)
	s.open(1)
	s.ready(1)
	s.shows(1, "/new")
	s.voters(1, 2, 3)
}

// What a stranger holds is kept on its operator's word: it goes on alone, and the others join it
// when theirs is discarded.
func TestAForeignCopyIsKept(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := withForeignCopy(t)
	if _, err := Recover(Config{Data: s.configs[1].Data, Limits: s.configs[1].Limits}, testDeps()); err != nil {
		t.Fatal(err)
	}
	s.open(1)
	s.ready(1)
	s.shows(1, "/old")
	s.shows(2, "/new") // the others go on as they were
	for id := uint64(2); id <= 3; id++ {
		s.stop(id)
		s.discard(id)
	}
	for id := uint64(2); id <= 3; id++ {
		s.open(id)
		s.ready(id)
		s.shows(id, "/old")
	}
	s.voters(1, 2, 3)
}
