package sitefile

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"strconv"

	"cairn/engine/control/backup/ownstate"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/servicekit/resource"
	"cairn/engine/storage/backup/archive"
)

// The record is spread over the children of recordPath, by the CRC-32 of each ID, because a large one
// would not fit into a znode. Each child is a resource.Record in JSON. Entries do not depend on each
// other, so a crash between two children does no harm.
const (
	rootPath      = znode.PathSecret + "/site-file"
	recordPath    = rootPath + "/owned"
	recordShards  = 32
	batchBytesMax = 128 << 10
)

func readShards(store *metastore.Store) (shards map[string][]byte, err error) {
	err = store.View(func(t *znode.Tree) { shards = metastore.Children(t, recordPath) })
	return shards, err
}

func readRecord(store *metastore.Store) (resource.Record, error) {
	shards, err := readShards(store)
	record := resource.Record{}
	for path, data := range shards {
		if err := json.Unmarshal(data, &record); err != nil {
			return nil, fmt.Errorf("read %s: %w", path, err)
		}
	}
	return record, err
}

// writeRecord writes the shards that differ.
func (s *site) writeRecord(ctx context.Context, record resource.Record) error {
	stored, err := readShards(s.store)
	if err != nil {
		return err
	}
	var shards [recordShards]resource.Record
	for i := range shards {
		shards[i] = resource.Record{}
	}
	for id, digest := range record {
		shards[crc32.ChecksumIEEE([]byte(id))%recordShards][id] = digest
	}
	var ops []jute.Op
	size := 0
	for i, shard := range shards {
		path := recordPath + "/" + strconv.Itoa(i)
		data, _ := json.Marshal(shard) // it has only strings
		if bytes.Equal(data, stored[path]) || len(shard) == 0 && stored[path] == nil {
			continue
		}
		if ops, size = append(ops, metastore.Upsert(path, data)...), size+len(data); size > batchBytesMax {
			if err := s.lock.write(ctx, ops...); err != nil {
				return err
			}
			ops, size = nil, 0
		}
	}
	return s.lock.write(ctx, ops...)
}

// backup is the service's ownstate.Part.
type backup struct{ ownstate.Table }

// Validate implements ownstate.Part.
func (b backup) Validate(z archive.Znode) error {
	if err := b.Table.Validate(z); err != nil {
		return err
	}
	return json.Unmarshal(z.Data, new(resource.Record))
}

// Merge implements ownstate.Part. The backup's record replaces the cluster's, and an initial file
// neither begins nor continues on top of the restored resources.
func (b backup) Merge(s *ownstate.State, m *archive.Manifest, t *znode.Tree) error {
	for path := range metastore.Children(t, recordPath) {
		if ownstate.DataOf(m.State, path) == nil {
			s.Delete(path)
		}
	}
	if _, _, exists := t.Peek(ownstate.InitialPath); exists {
		s.Set(ownstate.InitialPath, []byte(initialDone))
	} else {
		s.Set(restoredPath, []byte(initialDone))
	}
	return b.Table.Merge(s, m, t)
}
