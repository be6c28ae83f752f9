//go:build kubernetes

package kubernetes

import (
	"testing"
	"time"
)

// statefulSet runs the nodes of a cluster. Every pod that starts gets a new IP address. Each method
// returns once the surplus pods are gone, and the others pass their readiness probe.
type statefulSet interface {
	upgrade()
	scale(replicas int)
	// deletePods deletes pods at the same time, and keeps their volumes.
	deletePods(ordinals ...int)
	// loseVolume replaces the volume of a pod with an empty one. The pod need not exist.
	loseVolume(ordinal int)
	// events returns what the pods have done and logged since a time. It may include earlier events.
	events(since time.Time) []event
}

// scenario changes a new cluster of three nodes under load. Each step ends with three nodes.
type scenario struct {
	t      *testing.T
	set    statefulSet
	access access
	load   *load
}

func startScenario(t *testing.T, set statefulSet, a access) *scenario {
	a.checkClosed(t)
	s := &scenario{t: t, set: set, access: a, load: startLoad(t, a)}
	s.load.nodeEvents = set.events
	s.whole(3, true)
	return s
}

// whole waits until the cluster has n members, and all replicas are in sync.
func (s *scenario) whole(n int, spread bool) {
	s.t.Helper()
	eventually(s.t, "all members", func() error { return s.access.checkMembers(n) })
	eventually(s.t, "all replicas", func() error { return checkReplicas(s.t.Context(), s.load.admin, n, spread) })
}

func (s *scenario) upgrade() {
	s.load.phase(s.t, "rolling upgrade", guarded, func() {
		s.set.upgrade()
		s.whole(3, true)
	})
}

func (s *scenario) scale(g guard) {
	s.load.phase(s.t, "scale from 3 to 5", g, func() {
		s.set.scale(5)
		s.whole(5, true)
	})
	s.load.phase(s.t, "scale from 5 to 3", g, func() {
		s.set.scale(3)
		s.whole(3, true)
	})
	s.load.phase(s.t, "scale to 5 with an old and a new volume, and back", g, func() {
		s.set.loseVolume(4)
		s.set.scale(5)
		s.whole(5, false)
		s.set.scale(3)
		s.whole(3, true)
	})
}

func (s *scenario) fail() {
	s.load.phase(s.t, "delete all pods", unguarded, func() {
		s.set.deletePods(0, 1, 2)
		s.whole(3, true)
	})
	// Once the new node is ready, the cluster must tolerate the next restart.
	s.load.phase(s.t, "lose a volume, then restart another pod", guarded, func() {
		s.set.loseVolume(1)
		s.set.deletePods(0)
		s.whole(3, true)
	})
}

// verify stops the load, and checks that no acknowledged record is lost.
func (s *scenario) verify() { s.load.verify(s.t) }
