package spool

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"cairn/engine/base/plural"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

// ErrLosesZnodes means that a restore was refused, because the tree has data that the backup lacks.
var ErrLosesZnodes = errors.New("the cluster has znodes that are not as in the backup")

// Loss counts the clients' znodes that a restore destroys. Ephemeral znodes do not count, because
// they end with their sessions anyway.
type Loss struct {
	// Deleted znodes are not in the backup, and Overwritten ones have other data there.
	Deleted, Overwritten int
	// ACLs counts the znodes that have another ACL in the backup.
	ACLs int
}

// Err describes the loss and wraps ErrLosesZnodes, or is nil if nothing is lost.
func (l Loss) Err() error {
	if l == (Loss{}) {
		return nil
	}
	return fmt.Errorf("%w: the restore deletes %s, and overwrites the data of %d and the ACL of %d",
		ErrLosesZnodes, plural.Count(l.Deleted, "znode"), l.Overwritten, l.ACLs)
}

func lossOf(t *znode.Tree, b *znode.Backup) (l Loss) {
	t.Walk("/", func(path string, _ []byte, stat jute.Stat) bool {
		if isAtRisk(path, stat) && !znode.IsSpecial(path) {
			l.Deleted++
		}
		return true
	})
	b.Walk(func(saved znode.Node) bool {
		data, stat, exists := t.Peek(saved.Path)
		if !exists || !isAtRisk(saved.Path, stat) {
			return true
		}
		created := !znode.IsSpecial(saved.Path) // every tree has the others, so only a client's change counts
		if created {
			l.Deleted--
		}
		written := (created || stat.Version != 0 || len(data) > 0) && !znode.IsQuotaUsage(saved.Path)
		if written && !bytes.Equal(data, saved.Data) {
			l.Overwritten++
		}
		if (created || stat.Aversion != 0) && !slices.Equal(t.NodeACL(saved.Path), saved.ACL) {
			l.ACLs++
		}
		return true
	})
	return l
}

func isAtRisk(path string, stat jute.Stat) bool {
	return stat.EphemeralOwner == 0 && !znode.SurvivesRestore(path)
}
