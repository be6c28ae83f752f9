package ensemble

import (
	"errors"
	"fmt"
	"time"

	"cairn/engine/ensemble/znode"
)

// ErrNewer means that the tree uses a rules version (the version of the state machine's semantics)
// that this build does not support. The node must not apply entries, and has to be upgraded.
var ErrNewer = errors.New("the replicated tree requires a newer cairn version")

// checkRules returns ErrNewer if this build does not support the tree's rules version, which is the
// version of the semantics with which entries are applied.
func (c *Config) checkRules(t *znode.Tree) error {
	if t.Rules() <= c.Rules {
		return nil
	}
	return fmt.Errorf("%w: the tree has rules version %d, and this build (%s) supports up to version %d; start the build that the other nodes run",
		ErrNewer, t.Rules(), c.Build, c.Rules)
}

// stateInterval returns how often a node reports its cairn version and the digest of its tree to
// the leader.
func (c *Config) stateInterval() time.Duration { return c.TickTime / 2 }

// offeredRules returns the highest rules version to which this node lets the tree be raised. A node
// that may still roll back offers only the current version, which its previous build supports too.
func (o *owner) offeredRules() uint32 {
	if kept := o.e.deps.UpdateKept; kept != nil {
		select {
		case <-kept:
		default:
			return min(o.e.cfg.Rules, o.e.tree.Rules())
		}
	}
	return o.e.cfg.Rules
}

// raiseRules runs on the leader. It proposes switching the tree to the highest version of the apply
// semantics (the rules version) that every member supports. A member that is downgraded afterwards
// stops with ErrNewer.
func (o *owner) raiseRules() {
	now := o.e.tree.Rules()
	if o.offeredRules() <= now || o.raising || !o.raft.Ready || len(o.elections.leaving.done) > 0 {
		return
	}
	rules := o.members.Rules()
	if rules <= now {
		return
	}
	o.raising = true
	o.e.deps.Observer.Log.Info("raising the replicated tree's rules version, because all members now support the newer version", "from", now, "to", rules)
	o.writes.internal(znode.Entry{Kind: znode.KindSetRules, Rules: rules}, func(Applied, error) { o.raising = false })
}
