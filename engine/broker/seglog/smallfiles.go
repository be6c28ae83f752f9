package seglog

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"

	"cairn/engine/internal/bitflip"
	"cairn/platform/vfs"
)

// Integrity is the part of a Dir that verifies its small files, keeps the record of losses, and opens
// logs for repairs. Its methods may be called from any goroutine.
type Integrity struct {
	dir  *Dir
	meta []byte // what meta.properties holds
	// startsDoubtful says that the log start offsets on disk may be too low: their checkpoint was
	// damaged, or Kafka has written it, which leaves out a start at the beginning of a segment.
	startsDoubtful bool

	// Dir.checkpointing protects these.
	corrected Rewritten // by OpenDir, and not reported yet
	unwritten bool      // the last checkpoint failed half-way
}

// Rewritten are damaged files that were written again from what is in memory.
type Rewritten []*CorruptionError

var errDiffers = errors.New("the file differs from what was written to it")

// readStored reads a small file from the device. A file that is missing or cannot be read is nil.
func (g *Integrity) readStored(name string, bytesMax int64) []byte {
	d := g.dir
	if f, err := d.fs.Open(name, vfs.ReadOnly); err == nil {
		vfs.DropCache(f, 0, 0)
		_ = f.Close()
	}
	b, _ := readFile(d.fs, name, bytesMax) // the caller writes it again, which shows a failed device
	return b
}

// rewrite replaces a damaged file in directory dir, durably.
func (g *Integrity) rewrite(dir, name string, content []byte, all *Rewritten) error {
	d := g.dir
	err := d.insist(func() error { return writeFile(d.fs, dir+"/"+name, content) })
	if err == nil {
		err = syncDir(d.fs, dir)
	}
	if err == nil {
		*all = append(*all, &CorruptionError{dir + "/" + name, 0, errDiffers})
	}
	return err
}

// correct writes back a file in which OpenDir has undone a flipped bit. If that fails, the scrub
// finds the file again.
func (g *Integrity) correct(name string, content []byte) {
	d := g.dir
	err := g.rewrite(d.cfg.Path, name, content, &g.corrected)
	d.log.Warn("a corrupt file was restored by its checksum or its copy", "file", name, "written", err == nil)
}

// VerifyFiles verifies the log directory's own files, meta.properties and the checkpoints, and
// writes damaged ones again. The result includes those that OpenDir has corrected. It waits for the
// device. Errors: ErrFull, ErrFailed.
func (g *Integrity) VerifyFiles() (Rewritten, error) {
	d := g.dir
	if err := d.Failed(); err != nil {
		return nil, err
	}
	d.checkpointing.Lock()
	defer d.checkpointing.Unlock()
	all := g.corrected
	g.corrected = nil
	d.mu.Lock()
	says := d.says
	d.mu.Unlock()
	for i, name := range checkpointNames {
		b := g.readStored(d.cfg.Path+"/"+name, checkpointSizeMax)
		state := checkTrailer(b)
		found, err := parseOffsets(name, b)
		if err == nil && (state == trailerIntact || state == trailerMissing) && maps.Equal(found, says[i]) {
			continue
		}
		if g.unwritten {
			continue // some files are newer than what is in memory; the next checkpoint writes them
		}
		if err := g.rewrite(d.cfg.Path, name, says[i].encode(), &all); err != nil {
			return all, d.check("write checkpoint", err)
		}
	}
	for _, name := range [...]string{nameMeta, nameMetaCopy} {
		if bytes.Equal(g.readStored(d.cfg.Path+"/"+name, metaSizeMax), g.meta) {
			continue
		}
		if err := g.rewrite(d.cfg.Path, name, g.meta, &all); err != nil {
			return all, d.check("write "+name, err)
		}
	}
	return all, nil
}

// VerifyFiles verifies the log's files that belong to no segment. It writes partition.metadata and
// the leader epochs again if they are damaged. valid judges a snapshot of producers; a damaged one
// is ErrCorrupt, and is reported to DirConfig.OnCorrupt. It waits for the device, and returns the
// bytes read.
func (v View) VerifyFiles(valid func(snapshot []byte) bool) (all Rewritten, read int64, err error) {
	l, d := v.log, v.log.dir
	if err := v.verifyMetadata(&all); err != nil {
		return all, 0, l.checkGone(err)
	}
	found, err := listPartition(d.fs, l.path)
	if err != nil {
		return all, 0, l.checkGone(err)
	}
	for _, offset := range found.snapshots {
		name := l.snapshotName(offset)
		// The owner writes snapshots in place, so one that is being written looks damaged.
		l.saving.Lock()
		b := d.Integrity.readStored(name, found.snapshotBytes[offset]+1<<20)
		_, statErr := d.fs.Stat(name)
		l.saving.Unlock()
		if read += int64(len(b)); statErr == nil && b != nil && !valid(b) {
			return all, read, v.corrupt(name, 0, errors.New("wrong checksum"))
		}
	}
	return all, read, l.checkGone(d.Integrity.verifyLosses(l.path, found, v.start, &all))
}

func (v View) verifyMetadata(all *Rewritten) error {
	l := v.log
	l.indexing.Lock()
	defer l.indexing.Unlock()
	d := l.dir
	if l.isDeleted() {
		return ErrClosed
	}
	b := d.Integrity.readStored(l.path+"/"+namePartition, topicIDSizeMax)
	if id, err := parseTopicID(namePartition, b); err != nil || id != l.id || bitflip.OneApart(b, encodeTopicID(l.id)) {
		if err := d.Integrity.rewrite(l.path, namePartition, encodeTopicID(l.id), all); err != nil {
			return err
		}
	}
	l.mu.Lock()
	changing := l.unsaved && len(l.view.epochs) == 0 // startAnew removes the file
	l.mu.Unlock()
	if !l.hasEpochs || changing {
		return nil
	}
	if found, err := parseEpochs(nameEpochs, d.Integrity.readStored(l.path+"/"+nameEpochs, checkpointSizeMax)); err != nil || !slices.Equal(found, l.saved) {
		return d.Integrity.rewrite(l.path, nameEpochs, l.saved.encode(), all)
	}
	return nil
}

// flippedTopicID reports whether a partition's partition.metadata is one bit away from naming id.
func (g *Integrity) flippedTopicID(tp TopicPartition, id ID) bool {
	d := g.dir
	b, err := readFile(d.fs, d.cfg.Path+"/"+tp.String()+"/"+namePartition, topicIDSizeMax)
	return err == nil && bitflip.OneApart(b, encodeTopicID(id))
}

// RestoreTopicID writes partition.metadata of a partition that is not open again if it is one
// flipped bit away from naming id. The directory would otherwise count as another topic's. certain
// says that the cluster counts on this replica: a file that names no topic at all is then written
// again too. It returns the damage that it has repaired, or nil.
func (g *Integrity) RestoreTopicID(tp TopicPartition, id ID, certain bool) (*CorruptionError, error) {
	d := g.dir
	_, err := d.TopicID(tp)
	_, known := d.HighWatermark(tp)
	online, garbled := d.Failed() == nil, certain && known && errors.Is(err, ErrCorrupt)
	if !online || !garbled && !g.flippedTopicID(tp, id) {
		return nil, nil
	}
	var all Rewritten
	if err := g.rewrite(d.cfg.Path+"/"+tp.String(), namePartition, encodeTopicID(id), &all); err != nil {
		return nil, fmt.Errorf("restore the topic id of %v: %w", tp, d.check("write "+namePartition, err))
	}
	return all[0], nil
}

// sum is the CRC-32C of the leader-epoch checkpoint plus 1, or 0 if the file was not written.
func (e epochs) sum(written bool) int64 {
	if !written {
		return 0
	}
	return int64(bitflip.Checksum(e.encode())) + 1
}

// readCheckedEpochs reads a log's leader-epoch checkpoint. A file that is one bit away from its
// recorded checksum is ErrCorrupt. Any other mismatch means that the file was written after the
// checksum was.
func (g *Integrity) readCheckedEpochs(tp TopicPartition) (epochs, error) {
	d := g.dir
	name := d.cfg.Path + "/" + tp.String() + "/" + nameEpochs
	b, err := readFile(d.fs, name, checkpointSizeMax)
	if err != nil {
		return nil, err
	}
	d.mu.Lock()
	sum := d.says[epochSums][tp]
	if f, ok := d.finals[tp]; ok {
		sum = f.epochSum
	}
	d.mu.Unlock()
	if at, _, flipped := bitflip.Locate(bitflip.Checksum(b), uint32(sum-1), int64(len(b))); sum > 0 && flipped {
		return nil, &CorruptionError{name, max(at, 0), errors.New("wrong checksum")}
	}
	return parseEpochs(name, b)
}
