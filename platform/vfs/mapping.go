package vfs

import (
	"fmt"
	"io/fs"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"unsafe"
)

// pages is a reference-counted memory mapping. It is unmapped only after the last Read in progress
// ends, because an access to an unmapped address could hit whatever is mapped there next.
type pages struct {
	name string
	b    []byte
	// refs counts the Reads in progress, plus one reference that Close releases. When it reaches
	// zero, the memory is unmapped.
	refs   atomic.Int64
	closed atomic.Bool
}

var _ Mapping = (*pages)(nil)

func newPages(name string, b []byte) *pages {
	m := &pages{name: name, b: b}
	m.refs.Store(1)
	return m
}

func (m *pages) Len() int64 { return int64(len(m.b)) }

// Read returns fs.ErrClosed after Close.
func (m *pages) Read(f func(b []byte)) error {
	if !m.acquire() {
		return &fs.PathError{Op: "read mapping", Path: m.name, Err: fs.ErrClosed}
	}
	// Deferred, so that a panic in f does not leak the mapping.
	defer func() { _ = m.release() }()
	return guard(m.name, m.b, f)
}

// Close unmaps the memory once no Read is in progress. A second Close returns fs.ErrClosed.
func (m *pages) Close() error {
	if m.closed.Swap(true) {
		return &fs.PathError{Op: "close mapping", Path: m.name, Err: fs.ErrClosed}
	}
	return m.release()
}

func (m *pages) acquire() bool {
	for {
		n := m.refs.Load()
		if n == 0 || m.closed.Load() {
			return false
		}
		if m.refs.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

func (m *pages) release() error {
	if m.refs.Add(-1) != 0 || m.b == nil {
		return nil
	}
	if err := unmap(m.b); err != nil {
		return &fs.PathError{Op: "munmap", Path: m.name, Err: err}
	}
	return nil
}

// guard runs f on mapped bytes and converts a memory fault within them (SIGBUS: the page cannot be
// read) into ErrFault. Otherwise the fault would kill the process. SetPanicOnFault is per
// goroutine, and is restored afterwards. Any other panic from f propagates.
func guard(name string, b []byte, f func(b []byte)) (err error) {
	before := debug.SetPanicOnFault(true)
	defer func() {
		debug.SetPanicOnFault(before)
		r := recover()
		if r == nil {
			return
		}
		if position, ok := faultPosition(r, b); ok {
			err = fmt.Errorf("mapping of %s at position %d: %w", name, position, ErrFault)
			return
		}
		panic(r)
	}()
	f(b)
	return nil
}

// faultPosition returns the position in b of a recovered memory fault, or false if the panic was
// not a fault in b.
func faultPosition(recovered any, b []byte) (int64, bool) {
	// The runtime's fault error has an Addr method (runtime/debug.SetPanicOnFault).
	fault, ok := recovered.(interface {
		runtime.Error
		Addr() uintptr
	})
	if !ok || len(b) == 0 {
		return 0, false
	}
	base := uintptr(unsafe.Pointer(unsafe.SliceData(b)))
	if fault.Addr() < base || fault.Addr()-base >= uintptr(len(b)) {
		return 0, false
	}
	return int64(fault.Addr() - base), true
}
