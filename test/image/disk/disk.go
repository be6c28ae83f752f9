package disk

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

const (
	// SectorSize is what a disk writes whole or not at all.
	SectorSize = 512
	pageSize   = 4096
	// flushTime is what a flush takes, as on a good card: what is written then is in danger for long
	// enough that cuts at random moments take some of it.
	flushTime = 5 * time.Millisecond
)

// errOff says that the disk has no power.
var errOff = errors.New("the disk is off")

// Disk is one disk. Its methods may be called from any goroutine.
type Disk struct {
	image io.ReaderAt
	size  int64
	// RestoreFUA treats the commit blocks and the superblock of an ext4 journal as FUA writes, which
	// is how Linux sends them. Set it before Serve for qemu's NVMe controller, which ignores the flag
	// (nvme_do_write in hw/nvme/ctrl.c), so that a completed fsync could be lost.
	RestoreFUA bool

	mu      sync.Mutex // protects what follows; a leaf
	off     bool
	failing bool          // writes and flushes return an error
	hung    chan struct{} // closed when the disk answers again; nil while it does
	medium  pages         // what a cut leaves for certain; its pages are never changed, only replaced
	cache   pages         // what was written since the last flush, on top of medium
	pending []write       // the same, in the order in which it came
	history *history
}

// pages are by number, each of pageSize bytes.
type pages map[int64][]byte

// write is one request.
type write struct {
	at     int64
	data   []byte
	forced bool // the machine is told that it is done only when a cut cannot take it (FUA)
	flush  bool // of all that came before; nothing else is set
}

// history is what has come since Record.
type history struct {
	before pages
	writes []write
}

// New is a disk of size bytes that begins with what image holds, and has zeros behind it.
func New(image io.ReaderAt, size int64) *Disk {
	return &Disk{image: image, size: size, medium: pages{}, cache: pages{}}
}

// Size is in bytes.
func (d *Disk) Size() int64 { return d.size }

// ReadAt reads what a machine reads, the cache included.
func (d *Disk) ReadAt(p []byte, at int64) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := int(max(min(int64(len(p)), d.size-at), 0))
	for done := 0; done < n; {
		number, from := (at+int64(done))/pageSize, (at+int64(done))%pageSize
		page, err := d.page(number)
		if err != nil {
			return done, err
		}
		done += copy(p[done:n], page[from:])
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// page is only to be read.
func (d *Disk) page(number int64) ([]byte, error) {
	if page, ok := d.cache[number]; ok {
		return page, nil
	}
	if page, ok := d.medium[number]; ok {
		return page, nil
	}
	page := make([]byte, pageSize)
	if _, err := d.image.ReadAt(page, number*pageSize); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read the disk's image: %w", err)
	}
	return page, nil
}

// take does what a machine asks for. The disk keeps w.data.
func (d *Disk) take(w write) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.off {
		return errOff
	}
	if d.failing {
		return errors.New("the disk fails writes")
	}
	if d.history != nil {
		d.history.writes = append(d.history.writes, w)
	}
	return d.apply(w)
}

func (d *Disk) apply(w write) error {
	if w.flush {
		maps.Copy(d.medium, d.cache)
		d.cache, d.pending = pages{}, nil
		return nil
	}
	d.pending = append(d.pending, w)
	return d.put(w.at, w.data)
}

// put changes pages in the cache.
func (d *Disk) put(at int64, data []byte) error {
	for len(data) > 0 {
		number, from := at/pageSize, at%pageSize
		page, ok := d.cache[number]
		if !ok {
			was, err := d.page(number)
			if err != nil {
				return err
			}
			page = append(make([]byte, 0, pageSize), was...)
			d.cache[number] = page
		}
		n := copy(page[from:], data)
		at, data = at+int64(n), data[n:]
	}
	return nil
}

// Cut takes the disk's power away, and a random part of its cache; all of it if random is nil. Until
// another machine connects, the disk answers nobody.
func (d *Disk) Cut(random *rand.Rand) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.off = true
	return d.lose(random)
}

// lose drops a random part of the cache. A real disk writes its cache in any order, so a later write
// may have reached the medium where an earlier one has not. One cut in four takes all.
//
// The next machine finds what is left on the medium.
func (d *Disk) lose(random *rand.Rand) error {
	pending := d.pending
	d.cache, d.pending = pages{}, nil
	if random == nil {
		pending = slices.DeleteFunc(pending, func(w write) bool { return !w.forced })
		random = rand.New(rand.NewPCG(0, 0))
	}
	reached := max(0, random.Float64()*4/3-1./3)
	for _, w := range pending {
		torn := random.IntN(4) == 0
		whole := w.forced || !torn && random.Float64() < reached
		for done := 0; done < len(w.data); done += SectorSize {
			if whole || torn && random.Float64() < reached {
				if err := d.put(w.at+int64(done), w.data[done:min(done+SectorSize, len(w.data))]); err != nil {
					return err
				}
			}
		}
	}
	return d.apply(write{flush: true})
}

// Overwrite durably replaces bytes of the disk, while no machine uses it.
func (d *Disk) Overwrite(at int64, data []byte) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return errors.Join(d.put(at, data), d.apply(write{flush: true}))
}

// Hang has the disk answer no more, as a card does that is worn out, until Resume.
func (d *Disk) Hang() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.hung = make(chan struct{})
}

// Resume is the end of Hang.
func (d *Disk) Resume() {
	d.mu.Lock()
	defer d.mu.Unlock()
	close(d.hung)
	d.hung = nil
}

// FailWrites sets whether writes and flushes fail with an I/O error. Reads go on.
func (d *Disk) FailWrites(fail bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failing = fail
}

// wait returns once the disk answers.
func (d *Disk) wait() {
	d.mu.Lock()
	hung := d.hung
	d.mu.Unlock()
	if hung != nil {
		<-hung
	}
}

// Unflushed is how many bytes a cut could take now.
func (d *Disk) Unflushed() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.cache) * pageSize
}

// Record has the disk remember from now on what comes, for At.
func (d *Disk) Record() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.history = &history{before: maps.Clone(d.medium), writes: append([]write(nil), d.pending...)}
}

// Moment is how many requests have come since Record.
func (d *Disk) Moment() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.history.writes)
}

// Written are the moments since Record at which something before an offset was written.
func (d *Disk) Written(before int64) (moments []int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, w := range d.history.writes {
		if !w.flush && w.at < before {
			moments = append(moments, i+1)
		}
	}
	return moments
}

// At is another disk: this one, had its power been cut at a moment since Record.
func (d *Disk) At(moment int, random *rand.Rand) (*Disk, error) {
	d.mu.Lock()
	then, writes := &Disk{image: d.image, size: d.size, medium: maps.Clone(d.history.before), cache: pages{}}, d.history.writes[:moment]
	d.mu.Unlock()
	for _, w := range writes {
		if err := then.apply(w); err != nil {
			return nil, err
		}
	}
	return then, then.lose(random)
}
