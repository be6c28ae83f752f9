// Package budget tracks how much memory a node uses for the state of Kafka clients: producer state
// in partitions, transactional ids, and consumer groups with their offsets.
//
// The budget is divided into one Account per kind of state, so that a flood of one kind neither
// evicts nor locks out another. The components that keep the state report its size through a
// Holder, and react when an account reaches these percentages of its limit:
//
//	 75 %  eviction stops; also the most that state replayed from a log may take
//	 90 %  eviction of idle state starts (Selector)
//	100 %  new clients are refused with a retriable error
//	125 %  clients that the node already knows may not add state
//	200 %  ceiling for state that cannot be refused, such as what a follower replicates
//
// The package owns no goroutine, evicts nothing itself and reads no clock. All types but Selector
// are safe for concurrent use.
package budget

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// Config holds the limits of the accounts, in bytes.
type Config struct {
	Producers, TransactionalIDs, Groups int64
	// RetryWindow returns how long state is protected from eviction after its last use.
	RetryWindow func() time.Duration
	Log         *slog.Logger
}

// Budget tracks and limits the memory that one node uses for client state.
type Budget struct {
	Producers, TransactionalIDs, Groups *Account
	// Replayed counts the memory of producer state that was rebuilt from a log, and whose idle time
	// is therefore unknown. That memory is also counted in Producers.
	Replayed *Pool
	// Refusals counts the memory used to remember producers whose first batch was rejected, so that
	// their later batches cannot overtake the retry. That memory is also counted in Producers.
	Refusals *Pool
	// Connections tracks which producers are connected to this node.
	Connections *Connections

	retryWindow func() time.Duration
}

// The names of the accounts, as metrics and log lines show them.
const (
	Producers        = "producers"
	TransactionalIDs = "transactional_ids"
	Groups           = "groups"
)

// New returns an empty budget.
func New(cfg Config) *Budget {
	account := func(name string, limit int64) *Account { return &Account{name: name, limit: limit, log: cfg.Log} }
	return &Budget{
		Producers: account(Producers, cfg.Producers), TransactionalIDs: account(TransactionalIDs, cfg.TransactionalIDs),
		Groups: account(Groups, cfg.Groups), Replayed: &Pool{}, Refusals: &Pool{}, Connections: &Connections{}, retryWindow: cfg.RetryWindow,
	}
}

// Unlimited returns a budget that never fills, for a component that is used on its own.
func Unlimited() *Budget {
	const plenty = 1 << 50
	return New(Config{plenty, plenty, plenty, func() time.Duration { return 0 }, slog.New(slog.DiscardHandler)})
}

// Accounts returns all accounts, in a fixed order.
func (b *Budget) Accounts() []*Account { return []*Account{b.Producers, b.TransactionalIDs, b.Groups} }

// EvictionPause returns the minimum time between two eviction passes over one kind of client state.
// The pause is needed because a pass visits every entry, and may find nothing that it can evict.
func (b *Budget) EvictionPause() time.Duration { return min(time.Second, b.retryWindow()/8) }

// Level is a fraction of an account's limit, in percent.
type Level int64

// The usage levels at which eviction stops or starts and clients are refused; see the package
// comment.
const (
	Target    Level = 75
	Evicting  Level = 90
	Newcomers Level = 100
	Known     Level = 125
	Ceiling   Level = 200
)

// Account is the share of the node's memory budget for one kind of client state, such as producer
// state.
type Account struct {
	Pool
	name  string
	limit int64
	log   *slog.Logger

	evicted, evictedEarly, refused event
	nextPass                       atomic.Int64 // monotonic time before which no eviction pass may start
}

// Bytes returns the given percentage of the account's limit, in bytes.
func (a *Account) Bytes(l Level) int64 { return a.limit * int64(l) / 100 }

// Below reports whether the account's usage is below level l.
func (a *Account) Below(l Level) bool { return a.Used() < a.Bytes(l) }

// Excess is how many bytes an eviction pass should free.
func (a *Account) Excess() int64 {
	if a.Below(Evicting) {
		return 0
	}
	return a.Used() - a.Bytes(Target)
}

// StartPass reports whether the caller may start an eviction pass. After returning true, it returns
// false to all callers until the given pause has elapsed.
func (a *Account) StartPass(now, pause time.Duration) bool {
	next := a.nextPass.Load()
	return int64(now) >= next && a.nextPass.CompareAndSwap(next, int64(now+pause))
}

// Evicted counts and logs the eviction of n idle entries. now is the monotonic clock.
func (a *Account) Evicted(now time.Duration, n int) {
	if total, due := a.evicted.add(now, n); due {
		a.log.Info("evicted idle client state", a.attributes(total)...)
	}
}

// EvictedEarly counts and logs the eviction of n entries that were used so recently that their
// clients may still retry a request (see Config.RetryWindow).
func (a *Account) EvictedEarly(now time.Duration, n int) {
	if total, due := a.evictedEarly.add(now, n); due {
		a.log.Warn("evicted replicated client state that clients may still need for retries; give this node as much memory as the other nodes", a.attributes(total)...)
	}
}

// Refused counts and logs n requests that were refused because the account is full.
func (a *Account) Refused(now time.Duration, n int) {
	if total, due := a.refused.add(now, n); due {
		a.log.Warn("memory for client state is full and new clients are refused; run `cairn doctor`", a.attributes(total)...)
	}
}

func (a *Account) attributes(total int64) []any {
	return []any{"kind", a.name, "total", total, "bytes", a.Used(), "limit", a.limit}
}

// Usage is a snapshot of an account's statistics. Nodes send it to each other as JSON.
type Usage struct {
	Node  int32  `json:"Node"` // set by the caller of Account.Usage
	Kind  string `json:"Kind"`
	Used  int64  `json:"Used"`  // bytes
	Limit int64  `json:"Limit"` // bytes
	// Evicted, EvictedEarly and Refused are totals since the node started.
	Evicted      int64 `json:"Evicted"`
	EvictedEarly int64 `json:"EvictedEarly"`
	Refused      int64 `json:"Refused"`
	// Refusing is true if a request was refused in the last ten minutes. EvictingEarly is true if,
	// in the same period, state was evicted that clients might still have needed for retries.
	Refusing      bool `json:"Refusing"`
	EvictingEarly bool `json:"EvictingEarly"`
}

// Usage returns the account's current statistics.
func (a *Account) Usage(now time.Duration) Usage {
	u := Usage{Kind: a.name, Used: a.Used(), Limit: a.limit}
	u.Evicted, _ = a.evicted.read(now)
	u.EvictedEarly, u.EvictingEarly = a.evictedEarly.read(now)
	u.Refused, u.Refusing = a.refused.read(now)
	return u
}

const (
	logPause  = time.Minute
	recentFor = 10 * time.Minute
)

// event counts occurrences, and limits how often they are logged.
type event struct {
	mu            sync.Mutex // protects the fields below
	total         int64
	last, nextLog time.Duration
}

func (e *event) add(now time.Duration, n int) (total int64, logDue bool) {
	if n == 0 {
		return 0, false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.total, e.last = e.total+int64(n), now
	if logDue = now >= e.nextLog; logDue {
		e.nextLog = now + logPause
	}
	return e.total, logDue
}

func (e *event) read(now time.Duration) (total int64, recent bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.total, e.total > 0 && now-e.last < recentFor
}
