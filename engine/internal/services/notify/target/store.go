package target

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"

	"cairn/engine/broker/catalog"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/internal/control/backup/ownstate"
	"cairn/engine/internal/control/metastore"
	"cairn/engine/internal/storage/archive"
)

const (
	// Path has one child for each target. ZooKeeper's clients cannot read it.
	Path = "/cairn/secret/notify"
	// CountMax is the maximum number of targets.
	CountMax = 8
)

// The errors of a Store.
var (
	ErrNotFound = errors.New("no such notification target")
	ErrExists   = errors.New("the notification target already exists")
	ErrTooMany  = fmt.Errorf("a cluster can have at most %d notification targets: remove one with `cairn notify delete`", CountMax)
)

// record is the content of a target's znode.
type record struct {
	Config map[string]string `json:"config"`
}

// Decode parses the content of a target's znode.
func Decode(name string, data []byte) (*Target, error) {
	var r record
	if json.Unmarshal(data, &r) != nil { // the error could quote a secret
		return nil, errors.New("the stored definition is not valid JSON")
	}
	return Parse(name, r.Config)
}

// Store changes the cluster's targets, and checks no rights. It has no state, so any service can
// create one.
type Store struct {
	Tree *metastore.Store
	// MayStoreSecrets is the method of cluster.Manager.
	MayStoreSecrets func() error
}

// List returns the targets in the order of their names. It needs a quorum, and writes nothing.
func (s Store) List(ctx context.Context) (all []*Target, _ error) {
	rows, _, err := s.read(ctx)
	for _, name := range rows.Keys() {
		t, err := Decode(name, rows[name])
		if err != nil {
			return nil, fmt.Errorf("read notification target %s: %w", name, err)
		}
		all = append(all, t)
	}
	return all, err
}

// Put creates a target, or replaces it if replace is true. If the stored target has no Differences,
// Put succeeds without a write. Errors: ErrExists, ErrTooMany, and those of the ensemble.
func (s Store) Put(ctx context.Context, t *Target, replace bool) error {
	for {
		if err := s.Tree.Retry(ctx, func() error { return s.put(ctx, t, replace) }); !errors.Is(err, catalog.ErrBadVersion) {
			return err
		}
	}
}

// Delete deletes a target, or returns ErrNotFound.
func (s Store) Delete(ctx context.Context, name string) error {
	rows, _, err := s.read(ctx)
	if err != nil {
		return err
	}
	if _, exists := rows[name]; !exists {
		return ErrNotFound
	}
	err = s.Tree.WriteIdempotent(ctx, jute.Op{Type: jute.OpDelete, Path: Path + "/" + name, Version: -1})
	if err != nil && !errors.Is(err, catalog.ErrNoNode) { // an earlier attempt may have succeeded
		return err
	}
	s.Tree.PersistCommit(ctx, Path)
	return nil
}

func (s Store) put(ctx context.Context, t *Target, replace bool) error {
	rows, version, err := s.read(ctx)
	if err != nil {
		return err
	}
	data, exists := rows[t.Name]
	switch old, _ := Decode(t.Name, data); { // an unreadable definition differs
	case old != nil && len(old.Differences(t)) == 0:
		return nil
	case exists && !replace:
		return ErrExists
	case !exists && len(rows) >= CountMax:
		return ErrTooMany
	}
	if err := s.MayStoreSecrets(); err != nil {
		return err
	}
	if data, err = json.Marshal(record{t.values}); err != nil {
		return err
	}
	// The parent's version makes the checks above hold for concurrent writers.
	guard := []jute.Op{{Type: znode.OpEnsure, Path: Path}, {Type: jute.OpSetData, Path: Path, Version: version}}
	if err = s.Tree.Write(ctx, append(guard, metastore.Upsert(Path+"/"+t.Name, data)...)...); err == nil {
		s.Tree.PersistCommit(ctx, Path)
	}
	return err
}

func (s Store) read(ctx context.Context) (rows ownstate.Rows, version int32, err error) {
	if err := s.Tree.Sync(ctx); err != nil {
		return nil, 0, err
	}
	err = s.Tree.View(func(t *znode.Tree) {
		_, stat, _ := t.Peek(Path)
		rows, version = rowsIn(t), stat.Version
	})
	return rows, version, err
}

func rowsIn(t *znode.Tree) ownstate.Rows { return ownstate.RowsOf(ownstate.Table(Path).Read(t), Path) }

// Backup returns the targets' part of a backup.
func Backup() ownstate.Part { return backup{Path} }

type backup struct{ ownstate.Table }

// Validate implements ownstate.Part.
func (b backup) Validate(z archive.Znode) error {
	if err := b.Table.Validate(z); err != nil {
		return err
	}
	_, err := Decode(path.Base(z.Path), z.Data)
	return err
}

// Merge implements ownstate.Part.
func (b backup) Merge(s *ownstate.State, m *archive.Manifest, t *znode.Tree) error {
	rows := ownstate.RowsOf(m.State, Path)
	if len(rows) == 0 {
		return nil
	}
	if maps.Copy(rows, rowsIn(t)); len(rows) > CountMax {
		return ErrTooMany
	}
	s.Notes = append(s.Notes, "the backup's notification targets are active; if the original cluster still runs, remove them here with `cairn notify delete`")
	return b.Table.Merge(s, m, t)
}
