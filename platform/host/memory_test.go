package host

import "testing"

// Monitoring agents set HOST_PROC in containers, and gopsutil follows it by default.
func TestMemoryComesFromTheRoot(t *testing.T) {
	other := Root(t.TempDir())
	write(t, other.path("proc/meminfo"), "MemTotal: 99 kB\nMemAvailable: 99 kB\n")
	t.Setenv("HOST_PROC", other.path("proc"))

	r := Root(t.TempDir())
	if got := r.MemoryNow(); got != (MemoryNow{}) {
		t.Errorf("an empty tree has %+v", got)
	}
	write(t, r.path("proc/meminfo"), "MemTotal: 10 kB\nMemAvailable: 8 kB\n")
	write(t, r.path("proc/self/status"), "RssAnon: 2 kB\n")
	if got, want := r.MemoryNow(), (MemoryNow{Total: 10 << 10, Available: 8 << 10, Own: 2 << 10}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// The host monitor and the connectors' governor call these periodically.
func BenchmarkSample(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		This.MemoryNow()
		This.Headroom()
	}
}
