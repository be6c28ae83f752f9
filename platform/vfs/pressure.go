package vfs

import (
	"math"

	"cairn/platform/descriptors"
)

// Pressure says how scarce descriptors were when a file of a Cache was put in use.
type Pressure int32

const (
	// PressureNone lets the holder keep the file for as long as it likes.
	PressureNone Pressure = iota
	// PressureHigh lets the holder keep a few such files while it sends them.
	PressureHigh
	// PressureCritical means that the holder must release the file without waiting for the network.
	PressureCritical
)

// Pressure returns the pressure on the file. It stays the same while the file has handles.
func (h *Handle) Pressure() Pressure { return h.entry.pressure(h.c.cfg.InUseMax) }

// descriptor is the number of an open file, and the process's limit at the time of the open.
type descriptor struct{ number, limit int }

func descriptorOf(f File) descriptor {
	if d, ok := f.(Descriptor); ok {
		return descriptor{int(d.Fd()), descriptors.Limit()}
	}
	return descriptor{0, math.MaxInt32}
}

func (d descriptor) beyond(p descriptors.Priority) bool { return d.number >= p.Max(d.limit) }

// pressure leaves half of the process's descriptors to connections. The caller has a handle.
func (e *cacheEntry) pressure(inUseMax int) Pressure {
	switch {
	case e.rank > inUseMax || e.descriptor.beyond(descriptors.Response):
		return PressureCritical
	case e.rank > min(inUseMax-inUseMax/8, e.descriptor.limit/2) || e.descriptor.beyond(descriptors.Ordinary):
		return PressureHigh
	}
	return PressureNone
}
