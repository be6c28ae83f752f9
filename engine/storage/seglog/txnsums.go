package seglog

import (
	"encoding/binary"
	"errors"
	"fmt"

	"cairn/engine/storage/bitflip"
	"cairn/platform/vfs"
)

// The transaction index decides which records a consumer discards, but Kafka's format has no
// checksum. So a .txnsum file next to it holds the CRC-32C of each row, in the same order. Sums are
// written before their rows and truncated after them, so a reader never finds a row without its
// sum.
const txnSumSize = 4

// Causes of a CorruptionError about the transaction index.
var (
	errWrongRow    = errors.New("the transaction index entry does not match its checksum")
	errRowsMissing = errors.New("transaction index entries are missing")
)

// countRows returns the number of rows in a segment's transaction index. index is nil if the file
// does not exist. It returns ErrCorrupt if there are fewer rows than were written.
func (f *segmentFiles) countRows(index vfs.File, expected int64) (n int64, err error) {
	if index != nil {
		if n, err = entries(index, abortedSize); err != nil {
			return 0, f.dir.check("read transaction index", err)
		}
	}
	// Entries are missing only if the file has fewer than both the caller's earlier count and the
	// current count, because the index may have grown or been truncated in between.
	if n < min(expected, f.rows.Load()) {
		return n, &CorruptionError{f.name(suffixTxn), n * abortedSize, errRowsMissing}
	}
	return n, nil
}

// appendRowSums appends the CRC-32C of each encoded transaction index row to sums.
func appendRowSums(sums, rows []byte) []byte {
	for ; len(rows) > 0; rows = rows[abortedSize:] {
		sums = binary.BigEndian.AppendUint32(sums, bitflip.Checksum(rows[:abortedSize]))
	}
	return sums
}

// appendRows appends encoded rows to a transaction index, and their sums to its .txnsum file. After
// an error both files are unchanged.
func appendRows(index, sums vfs.File, rows []byte) error {
	n, err := entries(index, abortedSize)
	if err != nil {
		return err
	}
	if _, err = sums.WriteAt(appendRowSums(nil, rows), n*txnSumSize); err == nil {
		_, err = index.WriteAt(rows, n*abortedSize)
	}
	if err != nil {
		_ = index.Truncate(n * abortedSize)
		_ = sums.Truncate(n * txnSumSize)
	}
	return err
}

// cutRows truncates a segment's open transaction index, and its .txnsum checksum file, to n rows.
func (f *segmentFiles) cutRows(index vfs.File, n int64) error {
	f.rows.Store(n)
	if err := index.Truncate(n * abortedSize); err != nil {
		return err
	}
	h, err := f.dir.files.Acquire(f.dir.fs, f.name(suffixTxnSum), vfs.ReadWrite)
	if isGone(err) {
		return nil
	}
	if err != nil {
		return err
	}
	defer h.Release()
	if has, err := entries(h.File(), txnSumSize); err != nil || has < n {
		return err
	}
	return h.File().Truncate(n * txnSumSize)
}

// checkRows verifies up to abortedPerBlock encoded rows against their stored checksums, starting at
// the given row number. It returns the number of leading rows that match, and whether a single
// flipped bit explains the first mismatch.
func (f *segmentFiles) checkRows(first int64, rows []byte) (good int64, flipped bool, err error) {
	h, err := f.open(suffixTxnSum)
	if errors.Is(err, vfs.ErrNotExist) {
		return 0, false, nil
	}
	if err != nil {
		return 0, false, err
	}
	defer h.Release()
	has, err := entries(h.File(), txnSumSize)
	n := min(int64(len(rows)/abortedSize), has-first)
	if err != nil || n <= 0 {
		return 0, false, err
	}
	sums := make([]byte, n*txnSumSize)
	if err := readFull(h.Mapped(), sums, first*txnSumSize); err != nil {
		return 0, false, err
	}
	for ; good < n; good++ {
		computed, stored := bitflip.Checksum(rows[good*abortedSize:][:abortedSize]), binary.BigEndian.Uint32(sums[good*txnSumSize:])
		if computed != stored {
			_, _, flipped = bitflip.Locate(computed, stored, abortedSize)
			break
		}
	}
	return good, flipped, nil
}

// rowsBefore counts the leading rows of a transaction index whose markers are below the given
// offset. Later rows may have been torn by a crash. It returns ErrCorrupt for a bad row that a
// crash cannot explain.
func (f *segmentFiles) rowsBefore(index vfs.File, from int64, checked bool) (int64, error) {
	n, err := entries(index, abortedSize)
	if err != nil {
		return 0, err
	}
	if n < f.rows.Load() {
		return 0, &CorruptionError{f.name(suffixTxn), n * abortedSize, errRowsMissing}
	}
	keep, ended := int64(0), false
	buf := make([]byte, abortedPerBlock*abortedSize)
	for at := int64(0); at < n; {
		rows := buf[:min(abortedPerBlock, n-at)*abortedSize]
		if err := readFull(index, rows, at*abortedSize); err != nil {
			return 0, err
		}
		good, flipped := int64(len(rows)/abortedSize), false
		if checked && !ended {
			if good, flipped, err = f.checkRows(at, rows); err != nil {
				return 0, err
			}
		}
		for i := int64(0); len(rows) > 0; i, at, rows = i+1, at+1, rows[abortedSize:] {
			a, err := parseAborted(rows)
			durable := err == nil && a.LastOffset < from
			switch {
			case !ended && i < good && durable:
				keep++
			case !checked || !ended && i < good:
				return keep, nil
			case durable || !ended && flipped:
				return 0, &CorruptionError{f.name(suffixTxn), keep * abortedSize, errWrongRow}
			default:
				ended = true
			}
		}
	}
	return keep, nil
}

// uncheckedAborts reports whether the transaction indexes must be rebuilt because they lack
// checksums (Recovery.AbortedUnchecked). It compares the size of each .txnindex file with that of
// its .txnsum checksum file.
//
// The second argument is the offset from which a crash may have left entries incomplete, or -1
// after a clean shutdown. The sizes may differ in segments that extend to that offset, because
// ResetAborted rebuilds those entries anyway.
func (f foundFiles) uncheckedAborts(segs []*segment, torn int64) bool {
	for i, s := range segs {
		rows, hasRows := f.rowBytes[s.base]
		sums, hasSums := f.sumBytes[s.base]
		whole := torn < 0 || i+1 < len(segs) && segs[i+1].base < torn
		if hasRows && rows > 0 && !hasSums || whole && rows*txnSumSize != sums*abortedSize {
			return true
		}
	}
	return f.staleAborts
}

// verifyAborted reads all rows of a segment's transaction index. It returns the bytes read.
func (v View) verifyAborted(s *segment) (int64, error) {
	expected := s.files.rows.Load()
	h, err := s.files.open(suffixTxn)
	if errors.Is(err, vfs.ErrNotExist) {
		_, err = s.files.countRows(nil, expected)
		return 0, v.indexError(s, err)
	}
	if err != nil {
		return 0, v.readError(s, 0, err)
	}
	defer h.Release()
	vfs.DropCache(h.File(), 0, 0)
	if sums, err := s.files.open(suffixTxnSum); err == nil {
		vfs.DropCache(sums.File(), 0, 0)
		sums.Release()
	}
	x := txnIndex{dir: v.log.dir, files: s.files, file: h.File(), buf: make([]byte, chunkSize), checked: !v.log.recovery.AbortedUnchecked}
	x.rows, err = s.files.countRows(x.file, expected)
	for block := int64(0); err == nil && block < x.blocks(); block++ {
		err = x.each(block, func(AbortedTxn) {})
	}
	if err != nil {
		return 0, fmt.Errorf("verify %s: %w", s.files.name(suffixTxn), v.indexError(s, err))
	}
	return x.rows * (abortedSize + txnSumSize), nil
}

// indexError classifies an error from reading a segment's index. It returns ErrOutOfRange if the
// view is stale, and reports real corruption to DirConfig.OnCorrupt.
func (v View) indexError(s *segment, err error) error {
	var damage *CorruptionError
	switch {
	case err != nil && (s.files.gone.Load() || v.Cut()):
		return ErrOutOfRange
	case errors.As(err, &damage):
		return v.corrupt(damage.File, damage.Position, damage.Err)
	}
	return err
}
