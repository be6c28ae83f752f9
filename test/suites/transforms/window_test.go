//go:build transforms

package transforms

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

// TestWindowsAgreeWithPandas has readings that are out of order, late and incomplete, from sensors
// whose clocks are hours apart.
func TestWindowsAgreeWithPandas(t *testing.T) {
	interpreter, n, random := python(t, "models"), startNode(t), rand.New(rand.NewPCG(3, 4))
	n.createTopic("in", 3)
	var lines []string
	var records []*kgo.Record
	const sensors = 12
	start := time.Now().Truncate(7 * time.Hour).Add(-70 * time.Hour).UnixMilli()
	add := func(sensor int, ms int64, fields string) {
		value := fmt.Sprintf(`{"sensor":"s%d","ms":%d%s}`, sensor, ms, fields)
		records = append(records, &kgo.Record{Topic: "in", Key: fmt.Append(nil, "s", sensor), Value: []byte(value), Timestamp: time.UnixMilli(ms)})
		lines = append(lines, value)
	}
	for i := range 20_000 {
		sensor, fields := random.IntN(sensors), fmt.Sprintf(`,"temp":%g`, 20+5*random.NormFloat64())
		if random.IntN(10) == 0 {
			fields += fmt.Sprintf(`,"flow":%d`, random.IntN(100))
		}
		add(sensor, start+int64(sensor)*3600_000+int64(i/5)*1000-int64(random.ExpFloat64()*8)*1000, fields)
	}
	for sensor := range sensors { // closes the last windows; pandas does not get these
		add(sensor, start+24*3600_000, "")
	}
	n.produce(records...)
	for i, c := range []struct {
		sizeMs, graceMs int
		more            string
	}{{60_000, 0, ""}, {7000, 20_000, "key = 'sensor'\ntime = 'ms'"}} {
		s, results := n.transformed(fmt.Sprint("windows", i), "in", fmt.Sprintf(
			"[[step]]\ntype = 'window'\nsize = '%dms'\ngrace = '%dms'\nfields = ['temp', 'flow']\nidle = 'never'\n%s", c.sizeMs, c.graceMs, c.more))
		want := decode[struct {
			Late    int64
			Windows []map[string]any
		}](t, harness.Output(t, strings.Join(lines[:len(lines)-sensors], "\n"), interpreter, "testdata/windows.py", fmt.Sprint(c.sizeMs), fmt.Sprint(c.graceMs)))
		if len(results) != len(want.Windows) || s.Progress.Late != want.Late || want.Late == 0 {
			t.Fatalf("%d windows and %d late records; pandas has %d and %d", len(results), s.Progress.Late, len(want.Windows), want.Late)
		}
		got := map[[2]any]any{}
		for _, r := range results {
			window := decode[map[string]any](t, string(r.Value))
			got[[2]any{string(r.Key), window["start"]}] = window
		}
		for _, window := range want.Windows {
			if ours := got[[2]any{window["key"], window["start"]}]; distance(ours, window) > 1e-9 {
				t.Fatalf("got %v, and pandas has %v", ours, window)
			}
		}
		t.Logf("%d windows and %d late records agree", len(results), want.Late)
	}
}
