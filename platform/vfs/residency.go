package vfs

import (
	"sync"
	"time"
)

const (
	// residencyInterval is how long pages that were just seen in the page cache are assumed to stay.
	residencyInterval = 400 * time.Millisecond
	// residencyReadBytesMin is the size below which a checksum costs less than asking the kernel.
	residencyReadBytesMin = 128 << 10
)

// Residency tells a reader when to forget what it has verified in one file, because the bytes could
// come from the device again. The zero value is ready to use, and it is safe for concurrent use.
//
// It is not enough that the pages are in the page cache: after an eviction, readahead or another
// process may have loaded them again. The kernel keeps no history of a page. So the pages count as
// unchanged only if they are cached, and the machine has read nothing from any block device.
type Residency struct {
	mu      sync.Mutex // protects the fields below; held during the callbacks of Check
	checked time.Time
	reads   uint64 // deviceReads before the oldest verification, or 0 if unknown
}

// Verified is the part of a file that a reader has verified.
type Verified interface {
	// Extent returns a range of positions that includes all verified bytes.
	Extent() (from, to int64)
	// Forget makes the reader verify all bytes again.
	Forget()
}

// Check calls v.Forget unless the verified bytes have stayed in the page cache. Call it before each
// read that verifies bytes or relies on v. It does nothing for a file without a Descriptor.
func (r *Residency) Check(f File, readBytes int, v Verified) {
	if _, ok := f.(Descriptor); ok {
		r.check(f, readBytes, v, deviceReads)
	}
}

func (r *Residency) check(f File, readBytes int, v Verified, deviceReads func(File) uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.checked) < residencyInterval {
		return
	}
	r.checked = time.Now()
	before, cached := r.reads, false
	r.reads = 0
	if readBytes >= residencyReadBytesMin {
		from, to := v.Extent()
		cached = before != 0 && isCached(f, from, to)
		r.reads = deviceReads(f) // second, so that it includes the reads that filled the cache
	}
	if !cached || r.reads != before {
		v.Forget()
	}
}
