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

// Rewritten are damaged files that were written again from what is in memory.
type Rewritten []*CorruptionError

var errDiffers = errors.New("the file differs from what was written to it")

// readStored reads a small file from the device. A file that is missing or cannot be read is nil.
func (d *Dir) readStored(name string, bytesMax int64) []byte {
	if f, err := d.fs.Open(name, vfs.ReadOnly); err == nil {
		vfs.DropCache(f, 0, 0)
		_ = f.Close()
	}
	b, _ := readFile(d.fs, name, bytesMax) // the caller writes it again, which shows a failed device
	return b
}

// rewrite replaces a damaged file in directory dir, durably.
func (d *Dir) rewrite(dir, name string, content []byte, all *Rewritten) error {
	err := d.insist(func() error { return writeFile(d.fs, dir+"/"+name, content) })
	if err == nil {
		err = syncDir(d.fs, dir)
	}
	if err == nil {
		*all = append(*all, &CorruptionError{dir + "/" + name, 0, errDiffers})
	}
	return err
}

// VerifyFiles verifies the log directory's own files, meta.properties and the checkpoints, and
// writes damaged ones again. The result includes those that OpenDir has corrected. It waits for the
// device. Errors: ErrFull, ErrFailed.
func (d *Dir) VerifyFiles() (Rewritten, error) {
	if err := d.Failed(); err != nil {
		return nil, err
	}
	d.checkpointing.Lock()
	defer d.checkpointing.Unlock()
	all := d.corrected
	d.corrected = nil
	d.mu.Lock()
	says := d.says
	d.mu.Unlock()
	for i, name := range checkpointNames {
		b := d.readStored(d.cfg.Path+"/"+name, checkpointSizeMax)
		state := checkTrailer(b)
		found, err := parseOffsets(name, b)
		if err == nil && (state == trailerIntact || state == trailerMissing) && maps.Equal(found, says[i]) {
			continue
		}
		if d.unwritten {
			continue // some files are newer than what is in memory; the next checkpoint writes them
		}
		if err := d.rewrite(d.cfg.Path, name, says[i].encode(), &all); err != nil {
			return all, d.check("write checkpoint", err)
		}
	}
	if !bytes.Equal(d.readStored(d.cfg.Path+"/"+nameMeta, metaSizeMax), d.meta) {
		return all, d.check("write "+nameMeta, d.rewrite(d.cfg.Path, nameMeta, d.meta, &all))
	}
	return all, nil
}

// VerifyFiles verifies the log's files that belong to no segment. It writes partition.metadata and
// the leader epochs again if they are damaged. valid judges a snapshot of producers; a damaged one
// is ErrCorrupt, and is reported to DirConfig.OnCorrupt. It waits for the device, and returns the
// bytes read.
func (v View) VerifyFiles(valid func(snapshot []byte) bool) (all Rewritten, read int64, err error) {
	l, d := v.log, v.log.dir
	if err := l.verifyMetadata(&all); err != nil {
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
		b := d.readStored(name, found.snapshotBytes[offset]+1<<20)
		_, statErr := d.fs.Stat(name)
		l.saving.Unlock()
		if read += int64(len(b)); statErr == nil && b != nil && !valid(b) {
			return all, read, v.corrupt(name, 0, errors.New("wrong checksum"))
		}
	}
	return all, read, l.checkGone(d.verifyLosses(l.path, found, v.start, &all))
}

func (l *Log) verifyMetadata(all *Rewritten) error {
	l.indexing.Lock()
	defer l.indexing.Unlock()
	d := l.dir
	if l.isDeleted() {
		return ErrClosed
	}
	b := d.readStored(l.path+"/"+namePartition, topicIDSizeMax)
	if id, err := parseTopicID(namePartition, b); err != nil || id != l.id || bitflip.OneApart(b, encodeTopicID(l.id)) {
		if err := d.rewrite(l.path, namePartition, encodeTopicID(l.id), all); err != nil {
			return err
		}
	}
	l.mu.Lock()
	changing := l.unsaved && len(l.view.epochs) == 0 // startAnew removes the file
	l.mu.Unlock()
	if !l.hasEpochs || changing {
		return nil
	}
	if found, err := parseEpochs(nameEpochs, d.readStored(l.path+"/"+nameEpochs, checkpointSizeMax)); err != nil || !slices.Equal(found, l.saved) {
		return d.rewrite(l.path, nameEpochs, l.saved.encode(), all)
	}
	return nil
}

// flippedTopicID reports whether a partition's partition.metadata is one bit away from naming id.
func (d *Dir) flippedTopicID(tp TopicPartition, id ID) bool {
	b, err := readFile(d.fs, d.cfg.Path+"/"+tp.String()+"/"+namePartition, topicIDSizeMax)
	return err == nil && bitflip.OneApart(b, encodeTopicID(id))
}

// RestoreTopicID writes partition.metadata of a partition that is not open again if it is one
// flipped bit away from naming id. The directory would otherwise count as another topic's. It
// returns the damage that it has repaired, or nil.
func (d *Dir) RestoreTopicID(tp TopicPartition, id ID) (*CorruptionError, error) {
	if d.Failed() != nil || !d.flippedTopicID(tp, id) {
		return nil, nil
	}
	var all Rewritten
	if err := d.rewrite(d.cfg.Path+"/"+tp.String(), namePartition, encodeTopicID(id), &all); err != nil {
		return nil, fmt.Errorf("restore the topic id of %v: %w", tp, d.check("write "+namePartition, err))
	}
	return all[0], nil
}

// savedSum is the CRC-32C of the leader-epoch checkpoint plus 1, or 0 if there is no such file.
// l.indexing is held.
func (l *Log) savedSum() int64 {
	if !l.hasEpochs {
		return 0
	}
	return int64(bitflip.Checksum(l.saved.encode())) + 1
}

// readCheckedEpochs reads a log's leader-epoch checkpoint. A file that is one bit away from its
// recorded checksum is ErrCorrupt. Any other mismatch means that the file was written after the
// checksum was.
func (d *Dir) readCheckedEpochs(tp TopicPartition) (epochs, error) {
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
