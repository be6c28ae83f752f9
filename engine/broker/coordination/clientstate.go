package coordination

import (
	"slices"
	"time"

	"cairn/engine/broker/budget"
	"cairn/engine/broker/peer"
	"cairn/platform/observe"
)

// rpcClientState asks a broker how much of its memory budget for client state is in use.
const rpcClientState = "client state"

// openBudget creates the budget for client state, and registers its metrics.
func (c *Coordinators) openBudget() {
	l := c.cfg.Limits
	c.Budget = budget.New(budget.Config{
		Producers: l.ClientState.ProducerBytesMax, TransactionalIDs: l.ClientState.TransactionalIDBytesMax, Groups: l.Group.BytesMax,
		RetryWindow: func() time.Duration { return c.deps.Catalog.Current().Settings.Milliseconds("cairn.retry.window.ms") },
		Log:         c.deps.Observer.Log,
	})
	if c.cfg.AdjustBudget != nil {
		c.cfg.AdjustBudget(c.Budget)
	}
	for _, account := range c.Budget.Accounts() {
		kind := account.Usage(0).Kind
		for name, of := range map[string]func(budget.Usage) int64{
			"cairn_client_state_bytes":               func(u budget.Usage) int64 { return u.Used },
			"cairn_client_state_limit_bytes":         func(u budget.Usage) int64 { return u.Limit },
			"cairn_client_state_evicted_total":       func(u budget.Usage) int64 { return u.Evicted },
			"cairn_client_state_evicted_early_total": func(u budget.Usage) int64 { return u.EvictedEarly },
			"cairn_client_state_refused_total":       func(u budget.Usage) int64 { return u.Refused },
		} {
			c.deps.Observer.Metrics.Gauge(observe.Series(name, "kind", kind), func() float64 { return float64(of(account.Usage(0))) })
		}
	}
}

// clientStateResponse wraps the list in a struct because package peer adds an error code to the
// same JSON object.
type clientStateResponse struct {
	Accounts []budget.Usage `json:"Accounts"`
}

func (c *Coordinators) handleClientState(_ int32, _ nothing, done func(clientStateResponse, error)) {
	done(clientStateResponse{c.usage()}, nil)
}

func (c *Coordinators) usage() (all []budget.Usage) {
	now := c.deps.Clock.Now().Mono
	for _, account := range c.Budget.Accounts() {
		u := account.Usage(now)
		u.Node = c.cfg.ID
		all = append(all, u)
	}
	return all
}

// ClientState returns the use of the budget for client state on all brokers, ordered by node.
// Brokers that do not respond in time are left out.
func (c *Coordinators) ClientState() []budget.Usage {
	all := c.usage()
	var others []int32
	for other := range c.deps.Catalog.Current().Brokers() {
		if other.ID != c.cfg.ID && c.deps.Peers != nil {
			others = append(others, other.ID)
		}
	}
	responses := make(chan []budget.Usage, len(others))
	for _, other := range others {
		peer.Request(c.deps.Peers, other, rpcClientState, nothing{}, func(r clientStateResponse, _ error) { responses <- r.Accounts })
	}
	timeout := time.NewTimer(c.cfg.ReportTimeout)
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
