package history

import (
	"testing"
	"unsafe"

	"cairn/engine/base/pressure"
	"cairn/platform/clock"
	"cairn/platform/observe"
)

// BenchmarkFullHistory reports the memory of the samples after two days.
func BenchmarkFullHistory(b *testing.B) {
	h := New(Deps{Clock: clock.System(), Metrics: observe.Discard().Metrics, Machine: func() pressure.Machine { return pressure.Machine{} }})
	for range 2 * samplesMax {
		h.Record()
	}
	for b.Loop() {
		h.Record()
	}
	b.ReportMetric(float64(uintptr(cap(h.samples))*unsafe.Sizeof(Sample{})), "live-bytes")
}
