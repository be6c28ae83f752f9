package recordfile

import (
	"bytes"
	"fmt"
	"testing"
)

// BenchmarkImportCSV makes the three passes of an import: detect the types, check, and produce.
func BenchmarkImportCSV(b *testing.B) {
	const rows = 50_000
	file := []byte("time,sensor,temperature,humidity,open,note\n")
	for i := range rows {
		file = fmt.Appendf(file, "2026-03-14T08:%02d:%02dZ,sensor-%d,%d.%d,%d,true,\"kiln, north\"\n", i/60%60, i%60, i%100, i%40, i%10, i%100)
	}
	for _, key := range []string{"", "sensor"} {
		b.Run("key="+key, func(b *testing.B) {
			for b.Loop() {
				f, err := Open("a.csv", bytes.NewReader(file), int64(len(file)), Options{KeyField: key})
				for pass := 0; pass < 2 && err == nil; pass++ {
					err = f.Each(nil, func(Record) error { return nil })
				}
				if err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*rows), "ns/row")
		})
	}
}
