package node

import (
	"context"
	"maps"
	"net"
	"slices"

	"cairn/engine/control/advertised"
	"cairn/engine/control/health"
)

// monitorAdvertised starts the checks of the advertised Kafka addresses, and returns their facts.
func (n *Node) monitorAdvertised() []health.FactSource {
	if n.broker == nil || !n.deps.ChecksAdvertised {
		return nil
	}
	deps := advertised.Deps{
		NodeID: n.id.Number, ClusterID: func() string { return n.broker.Catalog().ClusterID }, Dial: n.deps.Dial, Log: n.deps.Observer.Log,
		Bound: func() []net.Addr { return slices.Collect(maps.Values(n.Addresses())) },
	}
	for _, l := range n.broker.Listeners() {
		if l.RequiresLogin && !l.Login() {
			continue // the check has no client certificate, so it would only cause a warning
		}
		if at, ok := l.Address.(*net.TCPAddr); ok && l.AdvertisedPort == 0 {
			l.AdvertisedPort = int32(at.Port)
		}
		deps.Listeners = append(deps.Listeners, l.Listener)
	}
	m := advertised.New(deps)
	if m == nil {
		return nil
	}
	ctx, cancel := context.WithCancel(context.Background())
	n.starting.Go(func() { m.Run(ctx, n.ready) })
	n.onClose("checks of the advertised addresses", func() error { cancel(); return nil })
	return []health.FactSource{m.Facts}
}
