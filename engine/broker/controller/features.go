package controller

import (
	"cairn/engine/base/feature"
	"cairn/engine/kafka/catalog"
)

// nodes returns the input for feature checks, as in f.nodes(s).Supports(feature.X, policy). Without
// Deps.Features, it knows only the registered brokers.
func (f *facts) nodes(s *catalog.Snapshot) feature.Nodes {
	if f.features == nil {
		return s.Support(nil)
	}
	return f.features()
}

// features returns Features, or else a substitute that uses NotUpgraded, or else nil.
func (d *Deps) features() func() feature.Nodes {
	if d.Features != nil || d.NotUpgraded == nil {
		return d.Features
	}
	return func() feature.Nodes { return d.Catalog.Current().Support(d.NotUpgraded()) }
}
