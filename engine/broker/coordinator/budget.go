package coordinator

import (
	"iter"

	"cairn/engine/broker/budget"
	"cairn/engine/broker/group"
	"cairn/engine/broker/txn"
)

// admits reports whether the node's memory use for transactional ids is below the given threshold
// of its memory budget. If it is not, admits counts one rejected request in the metrics.
func (t *transactions) admits(level budget.Level) bool {
	account := t.kind.budget.TransactionalIDs
	if t.holder.Set(t.Bytes()); account.Below(level) {
		return true
	}
	account.Refused(t.kind.now.Mono, 1)
	return false
}

// evict removes idle transactional ids from memory, in all partitions, if the node's memory budget
// for them is nearly used up. Their records stay in the log.
func (k *txnKind) evict(all iter.Seq[shard[txn.Request, txn.Response]]) {
	account, now := k.budget.TransactionalIDs, txnTime(k.now)
	if account.Excess() == 0 || !account.StartPass(now.Mono, k.budget.EvictionPause()) {
		return
	}
	selector := k.budget.NewSelector()
	for l := range all {
		l.(*transactions).Survey(now, selector)
	}
	selector.Choose(account.Excess())
	evicted := 0
	for l := range all {
		t := l.(*transactions)
		evicted += t.EvictChosen(now, selector)
		t.holder.Set(t.Bytes())
	}
	account.Evicted(now.Mono, evicted)
}

// boundReplay evicts transactional ids from memory while a partition is being loaded, to stay
// within the memory budget. It runs on the loading goroutine. Eviction normally spares the ids used
// within cairn.retry.window.ms. Here it does not, which is safe because an evicted id is read back
// from the log when it is needed.
func (t *transactions) boundReplay() {
	if t.Bytes() < t.checkAt {
		return
	}
	account := t.kind.budget.TransactionalIDs
	if t.holder.Set(t.Bytes()); !account.Below(budget.Target) {
		selector := t.kind.budget.NewSelector()
		selector.IgnoreRetryWindow()
		t.Survey(t.opened, selector)
		selector.Choose(t.Bytes() / 4)
		account.Evicted(t.opened.Mono, t.EvictChosen(t.opened, selector))
		t.holder.Set(t.Bytes())
	}
	t.checkAt = t.Bytes() + max(t.Bytes()/8, account.Bytes(budget.Newcomers)/1024)
}

// spare returns how many more bytes the node's groups may use before new groups are rejected.
// Existing groups may exceed that limit by a fixed reserve, and the result is negative while they
// do.
//
// A partition is always loaded in full, so after a failover the groups may use several times the
// limit. The memory in use after the load then takes the place of the limit, so that existing
// groups still have their whole reserve to grow in.
func (k *groupKind) spare() int64 {
	used := k.budget.Groups.Used()
	if k.loading || used < k.reserveFrom {
		k.reserveFrom = used
	}
	return max(k.reserveFrom, k.budget.Groups.Bytes(budget.Newcomers)) - used
}

// evict removes groups that have neither members nor offsets, if the memory budget for groups is
// nearly used up. Such groups hold no user data. The periodic offset expiry removes them too, but
// it does not run while the wall clock is untrusted.
func (k *groupKind) evict(g *groups) {
	account := k.budget.Groups
	if account.Excess() > 0 && k.now.Mono >= g.evictAfter {
		g.evictAfter = k.now.Mono + k.budget.EvictionPause()
		account.Evicted(k.now.Mono, group.MemoryOf(g.Groups).RemoveUnused(groupTime(k.now))+g.shares.RemoveUnused())
		g.holder.Set(g.Bytes())
	}
}
