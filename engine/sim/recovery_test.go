package sim

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"cairn/engine/broker/replica"
	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/journal"
	"cairn/engine/storage/seglog"
	"cairn/platform/syncer"
	"cairn/platform/vfs"
)

// checkRecovery recovers a copy of a node's disk after a power cut, and compares each log with what
// the dead process had reported as durable. Without this check, the node would copy lost records
// from the other replicas, and only the loss of all copies would be noticed.
func (j *journals) checkRecovery(b *nodeID, p *process) {
	var replicas []*replica.Replica
	p.Replicas(func(r *replica.Replica) { replicas = append(replicas, r) })
	slices.SortFunc(replicas, func(x, y *replica.Replica) int { return x.TopicPartition().Compare(y.TopicPartition()) })
	disk := b.mem.CrashAll()
	flushes := syncer.New(j.w.sched, syncer.Config{})
	defer flushes.Close()
	dir, err := j.openLogDir(b, seglog.Deps{FS: disk, Syncer: flushes})
	if err == nil && dir.Journal.Loss() != nil {
		err = dir.Journal.Loss().Corruption()
	}
	if err == nil && p.logDir.Journal.Stats().Commits > 0 {
		err = checkRetired(disk, dir)
	}
	if err != nil {
		j.w.failf("box %d after a power cut: %v", b.id, err)
		return
	}
	for _, r := range replicas {
		// A log with an error may be in the middle of a truncation, but its durable end is still valid.
		v, name := r.View(), nameOf(r)
		durable := min(v.Log.FlushedEnd(), v.End)
		if durable <= v.Start {
			continue
		}
		if err := j.compare(dir, r, durable); err != nil {
			j.w.failf("%v: box %d had flushed up to %d before a power cut: %v", name, b.id, durable, err)
		}
		if path := topicsDir + "/" + name.String(); segmentBytes(disk, path) > segmentBytes(b.mem, path) {
			j.counts["logs that needed the journal"]++
		}
		j.counts["recovered "+kindOf(name, v)]++
	}
}

// checkEntries checks, when a process crashes, that a replay would write only bytes that the
// segments have in the page cache. Any other entry would undo a truncation or a compaction.
func (j *journals) checkEntries(b *nodeID, p *process) {
	if p.logDir == nil || p.logDir.Journal.Stats().Commits == 0 || j.w.cfg.flipsLogs() {
		return
	}
	disk := b.mem.CrashAll()
	err := eachEntry(disk, p.logDir, func(e journal.Entry) error {
		name := fmt.Sprintf("%s/%s-%d/%020d.log", topicsDir, e.Topic, e.Partition.Partition, e.Base)
		content, err := vfs.ReadFile(disk, name, 1<<30)
		if errors.Is(err, vfs.ErrNotExist) { // retention has removed the segment
			return nil
		}
		if err == nil && !bytes.HasPrefix(content[min(e.Position, int64(len(content))):], e.Data) {
			err = fmt.Errorf("a replay would change %s at byte %d", name, e.Position)
		}
		return err
	})
	if err != nil {
		j.w.failf("box %d at its crash: %v", b.id, err)
	}
}

// checkRetired checks that a replayed journal has no valid entries left. Later changes of the logs
// would not revoke such entries.
func checkRetired(disk vfs.FS, dir *seglog.Dir) error {
	return eachEntry(disk, dir, func(e journal.Entry) error {
		return fmt.Errorf("the retired journal still has an entry of %v", e.Partition)
	})
}

// eachEntry visits the entries that a replay would write.
func eachEntry(disk vfs.FS, dir *seglog.Dir, visit func(journal.Entry) error) error {
	found, err := journal.Config{FS: disk, Dir: dir.Path(), DirectoryID: dir.ID()}.Recover()
	if err != nil {
		return err
	}
	defer found.Close()
	return found.Replay(visit)
}

func kindOf(name partitionName, v *replica.View) string {
	switch {
	case name.topic == catalog.GroupOffsetsTopic:
		return "offset logs"
	case name.topic == catalog.TransactionStateTopic:
		return "transaction logs"
	case v.Leader:
		return "leaders"
	}
	return "followers"
}

func segmentBytes(fs vfs.FS, dir string) (size int64) {
	files, _ := fs.List(dir) // a missing directory has none
	for _, f := range files {
		if strings.HasSuffix(f.Name, ".log") {
			size += f.Size
		}
	}
	return size
}

// compare opens a replica's log in a recovered directory, and checks its batches below an offset.
func (j *journals) compare(dir *seglog.Dir, r *replica.Replica, durable int64) error {
	was := r.View()
	log, err := dir.Open(r.TopicPartition(), was.Config.Log)
	if err != nil {
		return err
	}
	is := log.View()
	if is.EndOffset() < durable {
		return fmt.Errorf("the recovered log ends at %d", is.EndOffset())
	}
	from, t := max(is.StartOffset(), was.Start), j.w.kafka.truth[nameOf(r)]
	if from >= durable {
		return nil
	}
	return is.Scan(from, durable, func(h *batch.Header, _ []byte) error {
		if epoch := was.Log.EpochFor(h.LastOffset()); epoch >= 0 && epoch != h.LeaderEpoch && h.Count > 0 {
			return fmt.Errorf("the recovered batch at %d has epoch %d instead of %d", h.BaseOffset, h.LeaderEpoch, epoch)
		}
		if t == nil {
			return nil
		}
		if known, ok := t.written[place{h.LeaderEpoch, h.BaseOffset}]; ok && known.crc != h.CRC {
			return fmt.Errorf("the recovered batch at %d differs", h.BaseOffset)
		}
		return nil
	})
}

// maybeDamage destroys the first commits in the journal of a node that has lost power, in one run of
// three. The node has then lost acknowledged records. It must not lead with its shorter logs, and must
// get the records back from the other replicas, which are all in sync at this moment.
func (j *journals) maybeDamage(b *nodeID) {
	w := j.w
	if !w.cfg.journal || w.cfg.bug != nil || w.cfg.seed%3 != 1 || j.damaged != nil || !j.othersInSync(b) {
		return
	}
	disk := b.mem.CrashAll()
	for i := range 2 {
		name := fmt.Sprint(topicsDir, "/", journal.Name, i)
		f, err := disk.Open(name, vfs.ReadWrite)
		if err != nil {
			return // the journal has not been started yet
		}
		_, err = f.WriteAt(make([]byte, journal.BlockBytes), journal.BlockBytes)
		if err == nil && w.rand().IntN(2) == 0 {
			err = f.Truncate(journal.BlockBytes)
		}
		if err != nil || f.Close() != nil {
			w.failf("damage %s: %v", name, err)
		}
	}
	// The loss of only the last commit looks like a torn write, and cannot be detected.
	if dir, err := j.openLogDir(b, seglog.Deps{FS: disk.CrashAll()}); err == nil && dir.Journal.Loss() != nil {
		w.trace("box %d loses commits of its journal", b.id)
		b.mem, j.damaged = disk.CrashAll(), b
		j.counts["journals damaged"]++
	}
}

// othersInSync reports whether all other nodes run, and know of no replica outside its ISR.
func (j *journals) othersInSync(b *nodeID) bool {
	for _, id := range j.w.ids {
		other := j.w.nodes[id]
		if other == b {
			continue
		}
		if other.proc == nil {
			return false
		}
		for t := range other.proc.Catalog().Topics() {
			if slices.ContainsFunc(t.Partitions, func(p *catalog.Partition) bool { return len(p.ISR) < max(len(p.Replicas), 2) }) {
				return false
			}
		}
	}
	return true
}
