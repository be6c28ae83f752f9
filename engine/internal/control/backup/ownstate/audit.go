package ownstate

import (
	"bytes"
	"fmt"
	"maps"
	"path"
	"slices"

	"cairn/engine/ensemble/znode"
	"cairn/engine/internal/services/audit"
	"cairn/engine/internal/storage/archive"
)

// A backup has the audit key and the trees. They are read before the consistency point, so the backup
// has every record that they cover. The old cluster may have signed more since, so a restored trail
// continues under a new origin.

// auditTables are the znodes whose children a backup includes for the audit trails.
var auditTables = [...]string{audit.Subtrees, audit.Heads}

func auditZnodes(t *znode.Tree) (all []archive.Znode) {
	if key, _, _ := t.Peek(audit.KeyPath); len(key) > 0 {
		all = append(all, archive.Znode{Path: audit.KeyPath, Data: key})
	}
	for _, table := range auditTables {
		rows := Children(t, table)
		for _, p := range slices.Sorted(maps.Keys(rows)) {
			all = append(all, archive.Znode{Path: p, Data: rows[p]})
		}
	}
	return all
}

// mergeAudit adds the changes that restore a backup's audit key and trails.
func (s *State) mergeAudit(current, saved []archive.Znode) error {
	key := dataOf(saved, audit.KeyPath)
	if key == nil {
		return nil
	}
	if had := dataOf(current, audit.KeyPath); had != nil && !bytes.Equal(had, key) {
		s.Notes = append(s.Notes, "the backup's audit key has replaced this cluster's; `cairn audit key` prints it")
	}
	s.changes = append(s.changes, change{Znode: archive.Znode{Path: audit.KeyPath, Data: key}})
	heads, subtrees := rowsOf(saved, audit.Heads), rowsOf(saved, audit.Subtrees)
	for _, name := range heads.Keys() {
		head, err := audit.MarkRestored(heads[name], subtrees[name])
		if err != nil {
			return fmt.Errorf("cannot restore the audit trail of %.300q: %w", name, err)
		}
		s.changes = append(s.changes,
			change{Znode: archive.Znode{Path: path.Join(audit.Subtrees, name), Data: subtrees[name]}},
			change{Znode: archive.Znode{Path: path.Join(audit.Heads, name), Data: head}})
	}
	if len(heads) > 0 {
		s.Notes = append(s.Notes, "each audit trail continues under a new origin, whose checkpoints name the last one in the backup")
	}
	return nil
}
