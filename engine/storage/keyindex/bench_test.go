package keyindex

import (
	"fmt"
	"testing"
	"time"

	"cairn/engine/kafka/batch"
)

// BenchmarkCheck reports the shard's time for a conditional append to random keys among 100,000.
func BenchmarkCheck(b *testing.B) {
	const keys = 100_000
	g, _ := withKeys(b, keys)
	records, after, last := make([]record, 100), make([]string, 100), make([]int, keys)
	for k := range last {
		last[k] = keys + k
	}
	var took time.Duration
	for b.Loop() {
		for i := range records {
			k := g.rng.IntN(keys)
			records[i], after[i] = record{key: fmt.Sprint("account-", k), id: fmt.Sprint(last[k] + keys)}, fmt.Sprint(last[k])
			last[k] += keys
		}
		raw := g.build(batch.None, after, records...)
		h, _ := batch.Parse(raw)
		c, err := ReadConditions(&h, raw[batch.HeaderSize:])
		g.must(err)
		began := time.Now()
		g.must(g.admit(c, h.BaseOffset))
		g.x.Add(c, &h, -1)
		took += time.Since(began)
		g.appendBatch(raw)
		g.x.Publish(g.snapshot())
		g.settle()
	}
	b.ReportMetric(float64(took)/float64(b.N*len(records)), "ns/record")
}

// BenchmarkMerge merges the runs of 100,000 keys with two records each.
func BenchmarkMerge(b *testing.B) {
	g, _ := withKeys(b, 100_000)
	for b.Loop() {
		_, err := g.x.merge(g.x.runs)
		g.must(err)
	}
}
