package logdirs

import (
	"errors"
	"fmt"
	"slices"

	"cairn/engine/broker/logrepair"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/seglog"
)

// ReadIntact reads CRC-checked batches from this broker's replica of a partition that t must have.
// It returns seglog.ErrNotExist (no such replica) only if every log directory could be searched.
func (set *Set) ReadIntact(t *catalog.Topic, partition int32, offset int64, bytesMax int) (seglog.Intact, error) {
	tp, failure := seglog.TopicPartition{Topic: t.Name, Partition: partition}, seglog.ErrNotExist
	if id := t.Partition(partition).Directory(set.cfg.ID); !id.Reserved() &&
		!slices.ContainsFunc(set.Opened(), func(d *seglog.Dir) bool { return catalog.UUID(d.ID()) == id }) {
		failure = fmt.Errorf("log directory %s is missing", id)
	}
	for _, d := range set.dirs {
		if d.dir == nil {
			failure = fmt.Errorf("log directory %s is not open", d.path)
			continue
		}
		got, err := d.dir.Integrity.ReadIntact(tp, seglog.ID(t.ID), offset, bytesMax)
		if len(got.Batches) == 0 && d.dir.HasOutdated(tp) {
			err = logrepair.ErrOutdated // the replica is being copied again and has not reached offset
		}
		if err == nil {
			return got, nil
		}
		if !errors.Is(err, seglog.ErrNotExist) {
			failure = err
		}
	}
	return seglog.Intact{}, failure
}
