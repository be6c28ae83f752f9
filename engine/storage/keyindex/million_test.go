package keyindex

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"testing"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
	"cairn/platform/vfs"
)

// under is the operating system's file system below a directory.
type under struct {
	vfs.FS
	root string
}

func (u under) Open(name string, m vfs.Mode) (vfs.File, error) { return u.FS.Open(u.root+name, m) }
func (u under) Rename(from, to string) error                   { return u.FS.Rename(u.root+from, u.root+to) }
func (u under) Remove(name string) error                       { return u.FS.Remove(u.root + name) }
func (u under) MkdirAll(dir string) error                      { return u.FS.MkdirAll(u.root + dir) }
func (u under) List(dir string) ([]vfs.Info, error)            { return u.FS.List(u.root + dir) }
func (u under) Stat(name string) (vfs.Info, error)             { return u.FS.Stat(u.root + name) }
func (u under) SyncDir(dir string) error                       { return u.FS.SyncDir(u.root + dir) }
func (u under) Lock(name string) (io.Closer, error)            { return u.FS.Lock(u.root + name) }
func (u under) Usage(dir string) (vfs.Usage, error)            { return u.FS.Usage(u.root + dir) }

func liveHeap() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

// withKeys returns a partition on disk whose leader has appended two records for each of n keys. It
// also returns the most live heap that the index added at any of 20 samples.
func withKeys(b *testing.B, n int) (g *rig, peak float64) {
	g = openRig(b, under{vfs.OS(), b.TempDir()}, 1, limits.KeyIndexOf(1<<30))
	g.must(g.log.SetConfig(seglog.DefaultConfig()))
	before := liveHeap()
	records, after := make([]record, 100), make([]string, 100)
	for first := 0; first < 2*n; first += len(records) {
		for i := range records {
			records[i], after[i] = record{key: fmt.Sprint("account-", (first+i)%n), id: fmt.Sprint(first + i)}, ""
			if first >= n {
				after[i] = fmt.Sprint(first + i - n)
			}
		}
		raw := g.build(batch.None, after, records...)
		h, _ := batch.Parse(raw)
		c, err := ReadConditions(&h, raw[batch.HeaderSize:])
		g.must(err)
		g.must(g.admit(c, h.BaseOffset))
		g.x.Add(c, &h, -1)
		g.appendBatch(raw)
		if g.x.Publish(g.snapshot()); (first+len(records))%(n/10) == 0 {
			peak = max(peak, liveHeap()-before)
		}
	}
	g.settle()
	return g, peak
}

// BenchmarkMillionKeys reports the memory for a million keys, and the cost of finding a random key's
// last offset among 100,000 and 1,000,000 keys. The files are in the page cache. The costs are the
// medians of alternating rounds.
func BenchmarkMillionKeys(b *testing.B) {
	sizes := []int{100_000, 1_000_000}
	small, _ := withKeys(b, sizes[0])
	large, peak := withKeys(b, sizes[1])
	var costs [2][]float64
	for b.Loop() {
		for i, g := range []*rig{small, large} {
			const lookups = 2000
			began := time.Now()
			for range lookups {
				n, q := g.rng.IntN(sizes[i]), everything()
				q.Key, q.Newest, q.Limit = KeyOf(fmt.Append(nil, "account-", n)), true, 1
				var got []int64
				err := g.retry(func(wake func()) (err error) {
					got, err = g.x.TryFind(q, wake)
					return err
				})
				if err != nil || len(got) != 1 || got[0] != int64(1+sizes[i]+n) {
					b.Fatal(n, got, err)
				}
			}
			costs[i] = append(costs[i], float64(time.Since(began))/lookups)
		}
	}
	median := func(all []float64) float64 { return slices.Sorted(slices.Values(all))[len(all)/2] }
	b.ReportMetric(peak/1e6, "MB-heap")
	b.ReportMetric(median(costs[0]), "ns/lookup-100k")
	b.ReportMetric(median(costs[1]), "ns/lookup-1M")
	b.ReportMetric(median(costs[1])/median(costs[0]), "ratio")
	b.ReportMetric(float64(large.pool.written.Get())/float64(2*sizes[1]), "B-written/record")
}
