// Package probe benchmarks a disk with cairn's access patterns: fsync latency, sequential write
// throughput, and the latency of small random reads.
//
// It writes one file and removes it. A probe takes at most 10 s, unless a single write or flush
// takes longer, and writes at most 32 MiB including file system metadata. The package starts no
// goroutine.
package probe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"
	"unsafe"
)

// Size and time limits of each phase of the probe.
const (
	pieceMin   = 1 << 20  // size of the first sequential write; each further write is twice as large
	writtenMax = 15 << 20 // 1 + 2 + 4 + 8 MiB
	writeTime  = 3 * time.Second
	block      = 4096
	flushesMax = 300 // each flush also writes up to 50 KiB of file system metadata
	flushTime  = 4 * time.Second
	readsMax   = 2000
	readTime   = 2 * time.Second
)

// Result is the result of a probe.
type Result struct {
	Measured time.Time `json:"measured"`
	// Flush is the latency of a 4 KiB append followed by fdatasync, which is what cairn does before
	// it acknowledges a write.
	Flush Times `json:"flush"`
	// BytesPerSecond is the sequential write throughput, including the flush.
	BytesPerSecond int64 `json:"write_bytes_per_second"`
	// Read is the latency of a random 4 KiB read that bypasses the page cache. Its Count is 0 if
	// the file system does not support direct I/O.
	Read Times `json:"read"`
}

// Times is the latency distribution of a repeated operation.
type Times struct {
	Count int           `json:"count"`
	P50   time.Duration `json:"p50_ns"` // median
	P99   time.Duration `json:"p99_ns"`
	Max   time.Duration `json:"max_ns"`
}

// File is an empty file on the disk being measured.
type File interface {
	io.WriterAt
	Sync() error
}

// Measure benchmarks a disk by writing to the given file and reading through the given reader. The
// reader must bypass the page cache, and receives buffers aligned to 4096 bytes. Pass a nil reader
// if the file system does not support direct I/O. Cancelling ctx stops the probe between two
// operations.
func Measure(ctx context.Context, file File, reader io.ReaderAt, now func() time.Time) (Result, error) {
	m := measurement{ctx: ctx, file: file, now: now, buffer: noise()}
	r := Result{Measured: now().UTC().Truncate(time.Second)}
	var err error
	if r.BytesPerSecond, err = m.write(); err != nil {
		return r, fmt.Errorf("write: %w", err)
	}
	long := m.end
	if r.Flush, err = m.repeat(flushesMax, flushTime, func() error { return m.append(block) }); err != nil {
		return r, fmt.Errorf("write and flush: %w", err)
	}
	if reader == nil {
		return r, nil
	}
	offsets := rand.New(rand.NewPCG(1, 2)) // the same offsets on every run
	r.Read, err = m.repeat(readsMax, readTime, func() error {
		_, err := reader.ReadAt(m.buffer[:block], offsets.Int64N(long/block)*block)
		return err
	})
	if errors.Is(err, syscall.EINVAL) { // the file system accepted O_DIRECT but rejects direct reads
		return r, nil
	}
	if err != nil {
		return r, fmt.Errorf("read: %w", err)
	}
	return r, nil
}

type measurement struct {
	ctx    context.Context
	file   File
	now    func() time.Time
	buffer []byte
	end    int64 // current size of the file
}

// noise returns a block-aligned buffer of incompressible data.
func noise() []byte {
	b := make([]byte, pieceMin+block)
	past := int(uintptr(unsafe.Pointer(&b[0])) % block)
	b = b[(block-past)%block:][:pieceMin]
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return b
}

// append writes at the end of the file, and makes it durable.
func (m *measurement) append(length int) error {
	for length > 0 {
		part := min(length, len(m.buffer))
		if _, err := m.file.WriteAt(m.buffer[:part], m.end); err != nil {
			return err
		}
		m.end += int64(part)
		length -= part
	}
	return m.file.Sync()
}

// write measures sequential throughput. It doubles the size of each write for as long as the next
// write is expected to fit in the time limit. It returns the rate of the last and largest write,
// because the fixed cost of the flush distorts that rate least.
func (m *measurement) write() (bytesPerSecond int64, err error) {
	left := writeTime
	for piece := pieceMin; m.end+int64(piece) <= writtenMax; piece *= 2 {
		took, err := m.time(func() error { return m.append(piece) })
		if err != nil {
			return 0, err
		}
		bytesPerSecond = int64(float64(piece) / max(took, time.Microsecond).Seconds())
		if left -= took; left < 2*took {
			break
		}
	}
	return bytesPerSecond, nil
}

// repeat runs an operation until either the count or the time limit is reached, and returns its
// latencies.
func (m *measurement) repeat(times int, atMost time.Duration, do func() error) (Times, error) {
	var all []time.Duration
	for len(all) < times && atMost > 0 {
		took, err := m.time(do)
		if err != nil {
			return Times{}, err
		}
		all = append(all, took)
		atMost -= took
	}
	slices.Sort(all)
	n := len(all)
	return Times{Count: n, P50: all[(n-1)/2], P99: all[(n*99-1)/100], Max: all[n-1]}, nil
}

func (m *measurement) time(do func() error) (time.Duration, error) {
	if err := m.ctx.Err(); err != nil {
		return 0, err
	}
	start := m.now()
	err := do()
	return m.now().Sub(start), err
}
