package coordinator

import (
	"iter"

	"cairn/engine/broker/group"
	"cairn/engine/broker/txn"
	"cairn/engine/internal/budget"
)

// admits is the admission function of a partition's transactional ids.
func (t *transactions) admits(level budget.Level) bool {
	account := t.kind.budget.TransactionalIDs
	if t.holder.Set(t.Bytes()); account.Below(level) {
		return true
	}
	account.Refused(t.kind.now.Mono, 1)
	return false
}

// evict evicts idle transactional ids of all partitions if their account is nearly full.
func (k *txnKind) evict(all iter.Seq[ledger[txn.Request, txn.Answer]]) {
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

// boundReplay keeps a partition that is being loaded within the account. It runs off the owner. The
// retry window does not apply, because an evicted id is read back when it is needed.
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

// spare is by how many bytes the groups of the node may grow before new ones are refused. It is
// negative while existing groups use the reserve.
//
// A load cannot refuse anything, and after a failover it may bring a multiple of the limit. The
// reserve then starts at what was loaded, so that existing groups still have it.
func (k *groupKind) spare() int64 {
	used := k.budget.Groups.Used()
	if k.loading || used < k.reserveFrom {
		k.reserveFrom = used
	}
	return max(k.reserveFrom, k.budget.Groups.Bytes(budget.Newcomers)) - used
}

// evict removes groups that have neither members nor offsets if the account is nearly full. They
// hold no user data, and otherwise expire only while the wall clock is good.
func (k *groupKind) evict(g *groups) {
	account := k.budget.Groups
	if account.Excess() > 0 && k.now.Mono >= g.evictAfter {
		g.evictAfter = k.now.Mono + k.budget.EvictionPause()
		account.Evicted(k.now.Mono, group.MemoryOf(g.Groups).RemoveUnused(groupTime(k.now)))
		g.holder.Set(g.Bytes())
	}
}
