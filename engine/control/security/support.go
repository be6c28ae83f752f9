package security

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"cairn/engine/auth/policy"
	"cairn/engine/base/feature"
	"cairn/engine/control/cluster"
)

// onTrial reports whether this node's machine may still roll back to its previous version.
func (s *Service) onTrial() bool {
	select {
	case <-s.deps.UpdateKept:
		return false
	default:
		return s.deps.UpdateKept != nil
	}
}

// CheckSupported returns an error if some member, online or offline, may run a release that would
// ignore a security policy.
func (s *Service) CheckSupported(ctx context.Context) error {
	var err error
	cluster.Recheck(ctx, func() bool {
		var nodes []Node
		if nodes, err = s.survey(ctx, nil); err != nil {
			return false
		}
		err = s.checkSupported(nodes)
		return err == nil || allOnline(nodes)
	})
	return err
}

// surveyAll is like survey, but gives nodes that do not respond a few seconds to do so. Commands
// that change the cluster use it, so that they do not mistake a slow node for an offline or older one.
func (s *Service) surveyAll(ctx context.Context, planned *policy.Policy) (nodes []Node, err error) {
	cluster.Recheck(ctx, func() bool {
		nodes, err = s.survey(ctx, planned)
		return err == nil && allOnline(nodes)
	})
	return nodes, err
}

func allOnline(nodes []Node) bool {
	return !slices.ContainsFunc(nodes, func(n Node) bool { return n.State != Online })
}

// offline returns the IDs of the nodes that the leader cannot reach.
func offline(nodes []Node) (ids []uint64) {
	for _, n := range nodes {
		if n.State == Offline {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// mayRollBack reports whether this node may return to a release that does not support the policy.
// If a policy is active already, the node's previous version has enforced it too.
func (s *Service) mayRollBack() bool { return s.onTrial() && !s.stored.Get().Active() }

// support returns a node's input to the feature check. For an online node, the survey is the probe.
func (s *Service) support(n Node) feature.Node {
	known := feature.Node{ID: int32(n.ID), Online: n.State != Offline, Trial: n.report.MayRollBack}
	switch n.State {
	case Online:
		known.Running = feature.Of(feature.SecurityPolicy)
	case Offline:
		known.Record = s.deps.Features().Node(known.ID).Record
	}
	return known
}

func (s *Service) checkSupported(nodes []Node) error {
	var errs []error
	for _, n := range nodes {
		switch s.support(n).Objection(feature.SecurityPolicy, feature.AllNodes) {
		case feature.Older:
			errs = append(errs, fmt.Errorf("node %d does not report its security settings, so it probably runs an older release (%s), which does not support this change: upgrade that node first", n.ID, n.Build))
		case feature.OnTrial:
			errs = append(errs, fmt.Errorf("node %d has just been updated and may still roll back to an older release, which does not support this change: "+
				"try again when the update is permanent, which takes about two minutes; `cairn machine status` shows the update's state", n.ID))
		case feature.OfflineOlder, feature.OfflineUnknown:
			errs = append(errs, fmt.Errorf("node %d is offline and may run an older release, which does not support this change: start this release on that node, or remove the node with `cairn cluster remove %d`", n.ID, n.ID))
		}
	}
	return errors.Join(errs...)
}
