package keyindex

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
	"cairn/platform/vfs"
)

// loss is a range of records that a repair could not recover, as its .lost file shows it. The log is
// closed for a repair, so the list is complete for as long as the index is open.
type loss struct{ offset, fileBytes int64 }

func lossesOf(all []vfs.Info) (losses []loss) {
	for _, info := range all {
		text, ok := strings.CutSuffix(info.Name, ".lost")
		if offset, err := strconv.ParseInt(text, 10, 64); ok && err == nil {
			losses = append(losses, loss{offset, info.Size})
		}
	}
	return losses
}

// anchorAt returns the anchor of a run that ends at an offset. Logs that have the same leader epoch
// at an offset are equal up to that offset, except for compaction and for what a repair has lost.
// The CRC also covers epochs that are repeated after the cluster's metadata was restored.
func (x *Index) anchorAt(log seglog.View, end int64) (anchor, error) {
	a := anchor{epoch: log.EpochFor(end - 1)}
	for _, l := range x.losses {
		if l.offset < end {
			a.losses = batch.UpdateChecksum(a.losses, binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(l.offset)), uint64(l.fileBytes)))
		}
	}
	err := log.Scan(end-1, end, func(h *batch.Header, _ []byte) error {
		a.crc = h.CRC
		return nil
	})
	return a, err
}

// load finds the runs that match the log, and removes all other files of the index.
func (x *Index) load(log Log, generation uint64) {
	all, names, err := x.files.list()
	x.losses = lossesOf(all) // no other goroutine reads them before the index is loaded
	var valid []*run
	for i := 0; err == nil && i < len(names); i++ {
		var r *run
		if r, err = x.loadRun(names[i], log.View); r != nil {
			valid = append(valid, r)
		}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	switch {
	case x.generation != generation:
	case err == nil:
		x.runs, x.loaded, x.mergeDue, x.failure = chain(valid, log.View.StartOffset()), true, true, nil
		x.garbage = slices.DeleteFunc(names, func(name string) bool {
			return slices.ContainsFunc(x.runs, func(r *run) bool { return r.name == name })
		})
		if n := len(x.runs); n > 0 {
			x.end = x.runs[n-1].to
		}
		x.expire(x.log.View.StartOffset())
	case !x.isStale(err, log):
		x.fail(err)
	}
}

// loadRun returns the run in a file, or nil if the file is of no use.
func (x *Index) loadRun(name string, log seglog.View) (*run, error) {
	h, err := x.readHeader(name)
	switch {
	case errors.Is(err, errCorrupt):
		return x.unusable(name, err)
	case err != nil:
		return nil, err
	case h.to <= log.StartOffset():
		return nil, nil
	case h.topic != x.topic || h.to > log.EndOffset():
		return x.unusable(name, errOtherLog)
	}
	want, err := x.anchorAt(log, h.to)
	if err != nil {
		return nil, err
	}
	if h.to <= log.Cleaned() {
		want.crc = h.anchor.crc // compaction may have rewritten the batch
	}
	if h.anchor != want {
		return x.unusable(name, errOtherLog)
	}
	return newRun(name, h), nil
}

var errOtherLog = errors.New("the log was truncated, repaired or replaced")

func (x *Index) unusable(name string, cause error) (*run, error) {
	x.pool.log.Info("discarding a key index file; its records will be indexed again", "file", name, "cause", cause)
	x.pool.rebuilds.Inc()
	return nil, nil
}

func (x *Index) readHeader(name string) (header, error) {
	x.files.cache.Forget(x.files.fs, name)
	pages, handle, err := x.files.open(&run{name: name}, make([]byte, pageBytes))
	if err != nil {
		return header{}, err
	}
	defer handle.Release()
	size, err := pages.file.Size()
	if err != nil {
		return header{}, fmt.Errorf("size of %s: %w", name, err)
	}
	page, err := pages.page(0, 1)
	if err != nil {
		return header{}, err
	}
	return parseHeader(page, size)
}

// chain chooses runs that cover consecutive offsets from start on. A crash during a merge can leave
// both its inputs and its result, so the longest run is taken at each step.
func chain(all []*run, start int64) (runs []*run) {
	for end := start; ; {
		var next *run
		for _, r := range all {
			if (r.from == end || r.from < end && runs == nil) && (next == nil || r.to > next.to) {
				next = r
			}
		}
		if next == nil {
			return runs
		}
		runs, end = append(runs, next), next.to
	}
}
