package seglog

import (
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/bitflip"
	"cairn/platform/vfs"
)

// block is an entry of the period index. It states that the records from the offset start up to end
// have only the given timestamps, in a log whose offset end-1 has the given leader epoch.
//
// An offset and its epoch identify all records up to that offset, and compaction only removes records.
// So a block is true for as long as the log agrees with its epoch. Blocks may be missing, repeated or
// in any order, and writers need not coordinate. FORMAT.md has the file's format.
type block struct {
	start, end int64
	epoch      int32
	times      batch.Times
	bytes      int64 // of the batches; not stored
}

const (
	blockRowSize = 8 + 8 + 4 + 16*batch.TimeSpansMax + 4
	// blockRowsMax limits a file. The blocks of the largest segment need less than half of that, so only
	// repeated and damaged rows can reach it.
	blockRowsMax  = 16 << 10
	blockBytesMin = 16 << 10
	// pendingBlocksMax limits the blocks that wait to be stored.
	pendingBlocksMax = 32
	// pendingBytesMin keeps large batches from opening the file for every few appends.
	pendingBytesMin = 2 << 20
)

// complete reports whether a block at a position in its segment is large enough. Blocks grow with the
// segment, so that their number grows only with the logarithm of its size.
func (b *block) complete(position int64) bool { return b.bytes >= max(blockBytesMin, position/1024) }

// extend adds the batch that follows the block.
func (b *block) extend(h *batch.Header, times *batch.Times) {
	b.end, b.bytes = h.NextOffset(), b.bytes+int64(h.Size())
	b.times.Merge(times)
}

func (b *block) appendRow(rows []byte, topic ID) []byte {
	from := len(rows)
	rows = binary.BigEndian.AppendUint64(rows, uint64(b.start))
	rows = binary.BigEndian.AppendUint64(rows, uint64(b.end))
	rows = binary.BigEndian.AppendUint32(rows, uint32(b.epoch))
	spans := slices.Repeat([]batch.TimeSpan{{First: 1}}, batch.TimeSpansMax) // empty ones
	copy(spans, b.times.Spans())
	for _, s := range spans {
		rows = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(rows, uint64(s.First)), uint64(s.Last))
	}
	return binary.BigEndian.AppendUint32(rows, blockChecksum(rows[from:], topic))
}

func parseBlockRow(row []byte, topic ID) (b block, ok bool) {
	number := func(at int) int64 { return int64(binary.BigEndian.Uint64(row[at:])) }
	b = block{start: number(0), end: number(8), epoch: int32(binary.BigEndian.Uint32(row[16:]))}
	for at := 20; at < blockRowSize-4; at += 16 {
		if s := (batch.TimeSpan{First: number(at), Last: number(at + 8)}); s.First <= s.Last {
			b.times.Add(s)
		}
	}
	return b, b.start < b.end && binary.BigEndian.Uint32(row[blockRowSize-4:]) == blockChecksum(row[:blockRowSize-4], topic)
}

func blockChecksum(fields []byte, topic ID) uint32 {
	return batch.UpdateChecksum(bitflip.Checksum(topic[:]), fields)
}

// recentBlocks is the part of a segment's period index that is in memory.
type recentBlocks struct {
	// whole has all timestamps of a sealed segment, once a search has seen them.
	whole atomic.Pointer[batch.Times]

	mu      sync.Mutex // protects the fields below; it is never held during I/O
	pending []block    // not stored yet
	open    *block     // the one that appends extend; nil or empty if there is none
}

// NoteTimes adds a batch that was just appended to the period index. times has its records'
// timestamps, or is empty if they are unknown; a search then reads the batch. The view must be the
// log's latest, and only the log's owner may call NoteTimes.
func (v View) NoteTimes(b []byte, times *batch.Times) {
	h, err := batch.Parse(b)
	if err != nil || h.Size() != len(b) || h.BaseOffset < v.tail.base {
		return
	}
	if proven, ok := batch.HeaderTimes(&h); ok {
		times = &proven
	} else if len(times.Spans()) == 0 {
		return
	}
	files := v.segs[len(v.segs)-1].files
	if completed, ok := files.blocks.extend(&h, times, v.epochs.at(h.LastOffset()), v.tail.size); ok {
		files.addBlock(v.log.id, completed, v.tail.size)
	}
}

// extend adds a batch to the open block, and returns that block if it is now complete.
func (r *recentBlocks) extend(h *batch.Header, times *batch.Times, epoch int32, position int64) (_ block, complete bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.open == nil {
		r.open = new(block)
	}
	b := r.open
	if b.bytes == 0 || b.end != h.BaseOffset { // a search fills the gap, with the short block before it
		*b = block{start: h.BaseOffset}
	}
	b.extend(h, times)
	b.epoch = epoch
	if !b.complete(position) {
		return block{}, false
	}
	completed := *b
	*b = block{}
	return completed, true
}

// list returns a copy of the blocks in memory.
func (r *recentBlocks) list() []block {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.withOpen(slices.Clone(r.pending))
}

// take removes and returns the blocks in memory.
func (r *recentBlocks) take() []block {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := r.withOpen(r.pending)
	r.pending, r.open = nil, nil
	return all
}

func (r *recentBlocks) withOpen(blocks []block) []block {
	if r.open != nil && r.open.bytes > 0 {
		return append(blocks, *r.open)
	}
	return blocks
}

// addBlock adds a block of a segment with the given size. To spare flash, it stores blocks only when
// there are pendingBlocksMax, or when they cover pendingBytesMin and 1/128 of the segment.
func (f *segmentFiles) addBlock(topic ID, b block, size int64) {
	r := &f.blocks
	r.mu.Lock()
	r.pending = append(r.pending, b)
	var due []block
	var bytes int64
	for i := range r.pending {
		bytes += r.pending[i].bytes
	}
	if len(r.pending) >= pendingBlocksMax || bytes >= max(pendingBytesMin, size/128) {
		due, r.pending = r.pending, nil
	}
	r.mu.Unlock()
	f.writeBlocks(topic, due)
}

// storeBlocks moves all blocks from memory to the file. A segment of less than one block gets no file.
func (f *segmentFiles) storeBlocks(topic ID, size int64) {
	if all := f.blocks.take(); size >= blockBytesMin {
		f.writeBlocks(topic, all)
	}
}

// writeBlocks appends rows to the file, without a sync. It ignores errors, because a search reads the
// batches of any block that is missing or damaged. That also covers two writers that overwrite each other.
func (f *segmentFiles) writeBlocks(topic ID, blocks []block) {
	if len(blocks) == 0 || f.gone.Load() || f.dir.refuses.Load() || f.dir.Failed() != nil {
		return
	}
	rows := make([]byte, 0, len(blocks)*blockRowSize)
	for i := range blocks {
		rows = blocks[i].appendRow(rows, topic)
	}
	file, err := f.dir.fs.Open(f.name(suffixBlocks), vfs.Create)
	if err != nil {
		return
	}
	count, err := entries(file, blockRowSize)
	if err == nil && count >= blockRowsMax {
		count, err = 0, file.Truncate(0)
	}
	if err == nil {
		_, _ = file.WriteAt(rows, count*blockRowSize)
	}
	_ = file.Close()
	if f.gone.Load() { // the segment's files were removed in the meantime
		_ = f.dropBlocks()
	}
}

// readBlocks calls visit for each intact row of the file.
func (f *segmentFiles) readBlocks(topic ID, visit func(*block)) {
	file, err := f.dir.fs.Open(f.name(suffixBlocks), vfs.ReadOnly)
	if err != nil {
		return
	}
	defer func() { _ = file.Close() }()
	buf := make([]byte, 128*blockRowSize)
	var b block
	for at := int64(0); err == nil && at < 2*blockRowsMax*blockRowSize; at += int64(len(buf)) {
		var n int
		n, err = file.ReadAt(buf, at)
		for row := range slices.Chunk(buf[:n-n%blockRowSize], blockRowSize) {
			var ok bool
			if b, ok = parseBlockRow(row, topic); ok {
				visit(&b)
			}
		}
	}
}

// hasBlockBeyond reports whether a stored block ends after an offset.
func (f *segmentFiles) hasBlockBeyond(topic ID, end int64) (found bool) {
	f.readBlocks(topic, func(b *block) { found = found || b.end > end })
	return found
}

// dropBlocks removes the segment's period index.
func (f *segmentFiles) dropBlocks() error {
	f.blocks.take()
	if err := f.dir.fs.Remove(f.name(suffixBlocks)); !isGone(err) {
		return err
	}
	return nil
}
