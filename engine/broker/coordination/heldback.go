package coordination

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/broker/partition"
	"cairn/engine/broker/peer"
	"cairn/engine/broker/replica"
	"cairn/engine/broker/txn"
)

// rpcHeldBack asks a broker for the transactions that block read_committed consumers.
const rpcHeldBack = "readers held back"

// HeldBack lists the transactions that block read_committed consumers, on one node or on all.
type HeldBack struct {
	Late txn.Some `json:"Late"` // partitions with a hanging transaction
	Long txn.Some `json:"Long"` // long-running open transactions
}

type heldBackRequest struct {
	Long time.Duration `json:"Long"`
}

// HeldBack collects the transactions that block read_committed consumers from all brokers that
// respond in time. Its argument is the age at which an open transaction counts as long-running.
func (c *Coordinators) HeldBack(long time.Duration) HeldBack {
	all := c.heldBack(long)
	var others []int32
	for other := range c.deps.Catalog.Current().Brokers() {
		if other.ID != c.cfg.ID && c.deps.Peers != nil {
			others = append(others, other.ID)
		}
	}
	found := make(chan HeldBack, len(others))
	for _, other := range others {
		peer.Request(c.deps.Peers, other, rpcHeldBack, heldBackRequest{long}, func(h HeldBack, _ error) { found <- h })
	}
	late := time.NewTimer(c.cfg.ReportTimeout)
	defer late.Stop()
	for range others {
		select {
		case h := <-found:
			all.Late.Add(h.Late)
			all.Long.Add(h.Long)
		case <-late.C:
			return all
		}
	}
	return all
}

func (c *Coordinators) handleHeldBack(_ int32, q heldBackRequest, done func(HeldBack, error)) {
	done(c.heldBack(q.Long), nil)
}

func (c *Coordinators) heldBack(long time.Duration) HeldBack {
	return HeldBack{txn.SomeOf(c.LateTransactions()), txn.SomeOf(c.openTransactionsFor(long))}
}

// openTransactionsFor describes the transactions that this node coordinates and that have been open
// for at least the given duration, oldest first.
func (c *Coordinators) openTransactionsFor(least time.Duration) []string {
	ctx, cancel := context.WithTimeout(c.deps.Running, c.cfg.ReportTimeout)
	defer cancel()
	found := make(chan []*txn.Described, 1)
	c.ListOpen(ctx, func(all []*txn.Described, _ *kerr.Error) { found <- all })
	select {
	case all := <-found:
		return openFor(all, c.deps.Clock.Now().UnixMilli(), least)
	case <-ctx.Done():
		return nil
	}
}

func openFor(all []*txn.Described, now int64, least time.Duration) (names []string) {
	slices.SortFunc(all, func(a, b *txn.Described) int { return cmp.Compare(a.Started, b.Started) })
	for _, d := range all {
		if open := time.Duration(now-d.Started) * time.Millisecond; d.State == txn.Ongoing && open >= least {
			names = append(names, fmt.Sprintf("%.40q open for %v with timeout %v", d.ID, open.Round(time.Second), d.Timeout))
		}
	}
	return names
}

// lateBy is how long a transaction must stay open beyond transaction.max.timeout.ms to count as
// hanging. Kafka uses the same margin.
const lateBy = 5 * time.Minute

// LateTransactions returns the partitions led by this node that have a hanging transaction. Such a
// transaction is unknown to its coordinator, which would otherwise have aborted it long ago.
func (c *Coordinators) LateTransactions() (names []string) {
	ctx, cancel := context.WithTimeout(c.deps.Running, c.cfg.ReportTimeout)
	defer cancel()
	now, after := c.deps.Clock.Now().Mono, c.TransactionSettings().TimeoutMax+lateBy
	var open []*replica.Replica
	c.deps.Replicas(func(r *replica.Replica) {
		if v := r.View(); v.Leader && v.Err == nil && v.LastStable != v.HighWatermark {
			open = append(open, r)
		}
	})
	found := make(chan string, len(open))
	for _, r := range open {
		r.PostProducers(func(p *partition.Producers, err error) {
			name := ""
			if err == nil && p.Late(now, after) {
				name = fmt.Sprint(r.TopicPartition())
			}
			found <- name
		})
	}
	for range open {
		select {
		case name := <-found:
			if name != "" {
				names = append(names, name)
			}
		case <-ctx.Done():
			return names
		}
	}
	slices.Sort(names)
	return names
}
