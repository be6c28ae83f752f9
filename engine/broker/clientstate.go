package broker

import (
	"slices"
	"time"

	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/peer"
	"cairn/engine/internal/storage/budget"
	"cairn/platform/observe"
)

// rpcClientState asks a broker how much of its memory budget for client state is in use.
const rpcClientState = "client state"

// clientState wraps the node's memory budget for client state (producers, transactional ids and
// groups), and exposes it to metrics and to other nodes.
type clientState struct {
	*budget.Budget
	b *Broker
}

func newClientState(b *Broker) clientState {
	l := b.cfg.Limits
	c := clientState{b: b, Budget: budget.New(budget.Config{
		Producers: l.ClientState.ProducerBytesMax, TransactionalIDs: l.ClientState.TransactionalIDBytesMax, Groups: l.Group.BytesMax,
		RetryWindow: func() time.Duration { return b.catalog.Current().Settings.Milliseconds("cairn.retry.window.ms") },
		Log:         b.deps.Observer.Log,
	})}
	if b.cfg.Adjust.Budget != nil {
		b.cfg.Adjust.Budget(c.Budget)
	}
	for _, account := range c.Accounts() {
		kind := account.Usage(0).Kind
		for name, of := range map[string]func(budget.Usage) int64{
			"cairn_client_state_bytes":               func(u budget.Usage) int64 { return u.Used },
			"cairn_client_state_limit_bytes":         func(u budget.Usage) int64 { return u.Limit },
			"cairn_client_state_evicted_total":       func(u budget.Usage) int64 { return u.Evicted },
			"cairn_client_state_evicted_early_total": func(u budget.Usage) int64 { return u.EvictedEarly },
			"cairn_client_state_refused_total":       func(u budget.Usage) int64 { return u.Refused },
		} {
			b.deps.Observer.Metrics.Gauge(observe.Series(name, "kind", kind), func() float64 { return float64(of(account.Usage(0))) })
		}
	}
	return c
}

func (c clientState) track() kafkaserver.ConnectedProducers { return c.Connections.Open() }

// Connections returns the number of open Kafka connections.
func (b *Broker) Connections() int { return int(kafkaserver.OpenConnections(b.server)) }

// clientStateResponse wraps the list in a struct because package peer adds an error code to the
// same JSON object.
type clientStateResponse struct{ Accounts []budget.Usage }

func (c clientState) handle(_ int32, _ nothing, done func(clientStateResponse, error)) {
	done(clientStateResponse{c.usage()}, nil)
}

func (c clientState) usage() (all []budget.Usage) {
	now := c.b.deps.Clock.Now().Mono
	for _, account := range c.Accounts() {
		u := account.Usage(now)
		u.Node = c.b.cfg.ID
		all = append(all, u)
	}
	return all
}

// ClientState returns the use of the budget for client state on all brokers, ordered by node.
// Brokers that do not respond in time, or run an older release, are left out.
func (b *Broker) ClientState() []budget.Usage {
	all := b.clientState.usage()
	var others []int32
	for other := range b.catalog.Current().Brokers() {
		if other.ID != b.cfg.ID && b.deps.Peers != nil {
			others = append(others, other.ID)
		}
	}
	responses := make(chan []budget.Usage, len(others))
	for _, other := range others {
		peer.Ask(b.deps.Peers, other, rpcClientState, nothing{}, func(r clientStateResponse, _ error) { responses <- r.Accounts })
	}
	timeout := time.NewTimer(metricsTime)
	defer timeout.Stop()
	for left := len(others); left > 0; left-- {
		select {
		case u := <-responses:
			all = append(all, u...)
		case <-timeout.C:
			left = 0
		}
	}
	slices.SortStableFunc(all, func(a, b budget.Usage) int { return int(a.Node - b.Node) })
	return all
}
