package table

import (
	"path"

	"cairn/engine/control/backup/ownstate"
	"cairn/engine/ensemble/znode"
	"cairn/engine/storage/backup/archive"
)

// Read implements ownstate.Part.
func (t *Table[T]) Read(tree *znode.Tree) []archive.Znode { return ownstate.Table(t.Path).Read(tree) }

// Validate implements ownstate.Part.
func (t *Table[T]) Validate(z archive.Znode) error {
	name, isRow := t.nameOf(z.Path)
	if !isRow {
		return ownstate.ErrForeign
	}
	if err := ownstate.ValidateRow(z, t.Path); err != nil {
		return err
	}
	value, err := t.Decode(name, z.Data)
	if err != nil || t.CheckRestored == nil {
		return err
	}
	return t.CheckRestored(name, value)
}

// Merge implements ownstate.Part.
func (t *Table[T]) Merge(s *ownstate.State, m *archive.Manifest, tree *znode.Tree) error {
	saved := ownstate.RowsOf(m.State, t.Path)
	if len(saved) == 0 {
		return nil
	}
	if t.RestoreNote != "" {
		s.Notes = append(s.Notes, t.RestoreNote)
	}
	err, count := ownstate.Table(t.Path).Merge(s, m, tree), len(saved)
	for _, z := range t.Read(tree) {
		switch _, restored := saved[path.Base(z.Path)]; {
		case restored:
		case t.RestoreReplaces:
			s.Delete(z.Path)
		default:
			count++
		}
	}
	if err != nil || t.RestoreReplaces { // the rows are then those that a cluster already had
		return err
	}
	return t.checkCount(count)
}
