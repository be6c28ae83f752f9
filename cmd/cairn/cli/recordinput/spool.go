package recordinput

import (
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/platform/vfs"
)

const (
	// spoolBlockBytes is the size from which a block of records is written.
	spoolBlockBytes = 256 << 10
	// spoolBytesMax limits the temporary file.
	spoolBytesMax = 1 << 30
	// spoolShareOfFree limits it to an eighth of the free space as well, because its file system may be
	// in memory, or hold a node's data.
	spoolShareOfFree = 8
)

// spool keeps the records of a file from its check until they are produced, so that they are parsed
// and encoded only once. It is a cache: if its temporary file fails or grows too large, it drops all
// records, and the caller reads the input again.
//
// A block is a sequence of records, whose numbers are varints and whose null bytes have the length -1:
//
//	partition | has timestamp | [timestamp] | key | value | header count | (key | value)…
type spool struct {
	file     *os.File // has no name; nil until the first block is written
	written  []spoolBlock
	size     int64 // of the file
	bytesMax int64
	last     []byte // the block that is not written
	count    int    // of the records in last
	dropped  bool
}

// spoolBlock describes a block in the file.
type spoolBlock struct{ bytes, records int }

// add copies a record.
func (s *spool) add(r *kgo.Record) {
	if s.dropped {
		return
	}
	b := kbin.AppendBool(kbin.AppendVarint(s.last, r.Partition), !r.Timestamp.IsZero())
	if !r.Timestamp.IsZero() {
		b = kbin.AppendVarlong(b, r.Timestamp.UnixMilli())
	}
	b = kbin.AppendVarintBytes(kbin.AppendVarintBytes(b, r.Key), r.Value)
	b = kbin.AppendVarint(b, int32(len(r.Headers)))
	for _, h := range r.Headers {
		b = kbin.AppendVarintBytes(kbin.AppendVarintString(b, h.Key), h.Value)
	}
	s.last = b
	s.count++
	if len(s.last) >= spoolBlockBytes && !s.write() {
		s.drop()
	}
}

// write moves the last block to the file, and reports whether it has succeeded.
func (s *spool) write() bool {
	if s.file == nil {
		file, err := vfs.CreateNameless("cairn-produce")
		if err != nil {
			return false
		}
		s.file, s.bytesMax = file, spoolBytesMax
		if usage, err := vfs.OS().Usage(os.TempDir()); err == nil && usage.Total > 0 {
			s.bytesMax = int64(min(usage.Free/spoolShareOfFree, spoolBytesMax))
		}
	}
	s.size += int64(len(s.last))
	if s.size > s.bytesMax {
		return false
	}
	_, err := s.file.Write(s.last)
	s.written = append(s.written, spoolBlock{len(s.last), s.count})
	s.last, s.count = s.last[:0], 0
	return err == nil
}

// drop frees the records. The spool then ignores further ones.
func (s *spool) drop() {
	if s.file != nil {
		_ = s.file.Close() // temporary
	}
	*s = spool{dropped: true}
}

// each calls yield for every record, and stops at the first error. Records share their memory with
// the others of their block. Before each block, progress gets the fraction that has been read.
func (s *spool) each(progress func(fraction float64), yield func(*kgo.Record) error) error {
	var position int64
	for _, block := range s.written {
		data := make([]byte, block.bytes)
		if _, err := s.file.ReadAt(data, position); err != nil {
			return fmt.Errorf("read the checked records from a temporary file: %w", err)
		}
		position += int64(block.bytes)
		progress(float64(position) / float64(s.size+int64(len(s.last))))
		if err := eachInBlock(data, block.records, yield); err != nil {
			return err
		}
	}
	progress(1)
	return eachInBlock(s.last, s.count, yield)
}

func eachInBlock(data []byte, count int, yield func(*kgo.Record) error) error {
	in := kbin.Reader{Src: data}
	records := make([]kgo.Record, count)
	for i := range records {
		r := &records[i]
		r.Partition = in.Varint()
		if in.Bool() {
			r.Timestamp = time.UnixMilli(in.Varlong())
		}
		r.Key = in.VarintBytes()
		r.Value = in.VarintBytes()
		for range in.Varint() {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: in.VarintString(), Value: in.VarintBytes()})
		}
		if err := yield(r); err != nil {
			return err
		}
	}
	return nil
}
