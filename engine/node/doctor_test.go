package node

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"cairn/engine/control/doctor"
	"cairn/engine/control/health"
)

// Load balancers send nobody to a node without a quorum, and doctor names who is missing.
func TestReadinessFollowsTheQuorum(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := threeBrokers(t)
		s.stop(3)
		s.eventually("the loss of one node is told, and the others serve", func() bool {
			n := s.nodes[1]
			return n.health.CheckReady() == nil && s.nodes[2].health.CheckReady() == nil && slices.ContainsFunc(doctor.Diagnose(n.health.Facts()), func(f doctor.Finding) bool {
				return f.Grade == doctor.Bad && strings.Contains(f.Text, "node 3 at")
			})
		})
		s.stop(2)
		s.eventually("a node without a quorum is not ready", func() bool { return errors.Is(s.nodes[1].health.CheckReady(), health.ErrNoQuorum) })
	})
}
