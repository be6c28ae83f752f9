package auditapi

import (
	"bytes"
	"fmt"
	"path"
	"slices"

	"cairn/engine/control/backup/ownstate"
	"cairn/engine/ensemble/znode"
	"cairn/engine/services/audit"
	"cairn/engine/storage/backup/archive"
)

// trails is the auditor's part of a full backup: the audit key and the trees. They are read before
// the consistency point, so the backup has every record that they cover. The old cluster may have
// signed more since, so a restored trail continues under a new origin.
type trails struct{}

// Read implements ownstate.Part.
func (trails) Read(t *znode.Tree) (all []archive.Znode) {
	if key, _, _ := t.Peek(audit.KeyPath); len(key) > 0 {
		all = append(all, archive.Znode{Path: audit.KeyPath, Data: key})
	}
	return slices.Concat(all, ownstate.Table(audit.Subtrees).Read(t), ownstate.Table(audit.Heads).Read(t))
}

// Validate implements ownstate.Part.
func (trails) Validate(z archive.Znode) error {
	if z.Path != audit.KeyPath {
		return ownstate.ValidateRow(z, audit.Subtrees, audit.Heads)
	}
	if err := ownstate.ValidateSize(z); err != nil {
		return err
	}
	_, _, err := audit.ParseKey(z.Data)
	return err
}

// Merge implements ownstate.Part.
func (trails) Merge(s *ownstate.State, m *archive.Manifest, t *znode.Tree) error {
	key := ownstate.DataOf(m.State, audit.KeyPath)
	if key == nil {
		return nil
	}
	if had, _, _ := t.Peek(audit.KeyPath); len(had) > 0 && !bytes.Equal(had, key) {
		s.Notes = append(s.Notes, "the backup's audit key has replaced this cluster's; `cairn audit key` prints it")
	}
	s.Set(audit.KeyPath, key)
	heads, subtrees := ownstate.RowsOf(m.State, audit.Heads), ownstate.RowsOf(m.State, audit.Subtrees)
	for _, name := range heads.Keys() {
		head, err := audit.MarkRestored(heads[name], subtrees[name])
		if err != nil {
			return fmt.Errorf("cannot restore the audit trail of %.300q: %w", name, err)
		}
		s.Set(path.Join(audit.Subtrees, name), subtrees[name])
		s.Set(path.Join(audit.Heads, name), head)
	}
	if len(heads) > 0 {
		s.Notes = append(s.Notes, "each audit trail continues under a new origin, whose checkpoints name the last one in the backup")
	}
	return nil
}
