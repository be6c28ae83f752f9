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

// scenario takes a new cluster of three nodes through its life, under load. The last argument is the
// guard of the phases that have five nodes.
func scenario(t *testing.T, set statefulSet, a access, scaling guard) {
	a.checkClosed(t)
	l := startLoad(t, a)
	l.nodeEvents = set.events
	whole := func(n int, spread bool) {
		t.Helper()
		eventually(t, "all members", func() error { return a.checkMembers(n) })
		eventually(t, "all replicas", func() error { return checkReplicas(t.Context(), l.admin, n, spread) })
	}
	whole(3, true)

	l.phase(t, "rolling upgrade", guarded, func() {
		set.upgrade()
		whole(3, true)
	})
	l.phase(t, "scale from 3 to 5", scaling, func() {
		set.scale(5)
		whole(5, true)
	})
	l.phase(t, "scale from 5 to 3", scaling, func() {
		set.scale(3)
		whole(3, true)
	})
	l.phase(t, "scale to 5 with an old and a new volume, and back", scaling, func() {
		set.loseVolume(4)
		set.scale(5)
		whole(5, false)
		set.scale(3)
		whole(3, true)
	})
	l.phase(t, "delete all pods", unguarded, func() {
		set.deletePods(0, 1, 2)
		whole(3, true)
	})
	// Once the new node is ready, the cluster must tolerate the next restart.
	l.phase(t, "lose a volume, then restart another pod", guarded, func() {
		set.loseVolume(1)
		set.deletePods(0)
		whole(3, true)
	})
	l.verify(t)
}
