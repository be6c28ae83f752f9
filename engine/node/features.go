package node

import (
	"cairn/engine/control/features"
)

// openFeatures starts tracking the members' features. It must precede every step that checks one.
func (n *Node) openFeatures() (err error) {
	n.features, err = features.Open(
		features.Config{NodeID: n.id.Number, Build: n.cfg.Version, Standalone: n.cluster.Standalone()},
		features.Deps{Ensemble: n.ensemble, Log: n.deps.Observer.Log, UpdateKept: n.deps.UpdateKept})
	if err == nil {
		n.onClose("features", n.features.Close)
	}
	return err
}
