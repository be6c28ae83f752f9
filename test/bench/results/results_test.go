package results

import (
	"encoding/xml"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

func example() *File {
	one := func(system string, nodes int, s Sample) *Cell {
		return &Cell{System: system, Nodes: nodes, Durable: true, Samples: []Sample{s}}
	}
	return &File{Rows: []*Row{
		{ID: "card-1000x64", Table: "card", Title: "main", Cells: []*Cell{
			{System: Cairn, Nodes: 1, Durable: true, Samples: []Sample{
				{Rate: 1000, Wear: 6, P50: 16, P99: 140}, {Rate: 1000, Wear: 9, P50: 20, P99: 151}, {Rate: 1000, Wear: 7, P50: 18, P99: 160}}},
			one(KafkaFlush, 1, Sample{Rate: 46, Behind: true, P50: 4000, P99: 7900, Wear: 197}),
			{System: "A & B", Nodes: 1, Samples: []Sample{{Rate: 1000, Wear: 5, P99: 9, JIT: 300}}}}},
		{ID: "card-50x1", Table: "card", Cells: []*Cell{one(Cairn, 1, Sample{Wear: 1, Behind: true})}},
		{ID: "card-50x64", Table: "card", Cells: []*Cell{{System: Cairn, Nodes: 1, Samples: []Sample{{Wear: 1}}, Error: "lost"}}},
		{ID: "card3-1000x64", Table: "card3", Cells: []*Cell{one(Cairn, 3, Sample{P50: 36})}},
		{ID: "sustained", Table: "sustained", Cells: []*Cell{
			{System: Cairn, Nodes: 1, Samples: []Sample{{}}, Sustained: 3900, Unsustained: 4200},
			{System: KafkaFlush, Nodes: 1, Samples: []Sample{{}}, Sustained: 45, Unsustained: 50},
			{System: NATSSync, Nodes: 1, Samples: []Sample{{}}, Sustained: 95, Unsustained: 100},
			{System: NATSSync + ", 64 streams", Nodes: 1, Samples: []Sample{{}}, Sustained: 185, Unsustained: 200}}},
		{ID: "release-bulk", Table: "release", Cells: []*Cell{one(Cairn, 1, Sample{Rate: 94}), one(Latest, 1, Sample{Rate: 100})}},
		{ID: "replication-bulk", Table: "release", Cells: []*Cell{one(Cairn, 1, Sample{CPUPerRecord: 2}), one(Cairn, 3, Sample{CPUPerRecord: 7})}},
		{ID: "idle", Table: "idle", Cells: []*Cell{one(Cairn, 3, Sample{CPU: 10}), one(Release("5dc0186c"), 3, Sample{CPU: 25})}},
	}}
}

func TestReport(t *testing.T) {
	report := example().Report()
	for _, want := range []string{
		"| main | cairn | 1 | yes | 1,000 | 18 (16–20) | 151 (140–160) | 7 |",
		"| Kafka, flush each | 1 | yes | 46 | over 4,000 | over 7,900 | 197 |",
		"| A & B (JIT still compiling) | 1 | no |",
		"| failed |",
		"64 partitions: device bytes per byte | 7 | at most 8 | met |",
		"64 partitions: p99 in ms | 151 | at most 150 | **MISSED** |",
		"1 partition: device bytes per byte | 1 (fell behind) | at most 55 | **MISSED** |",
		"three replicas ÷ one node | 2 | at most 2.5 | met |",
		"cairn ÷ Kafka | 78 | at least 20 | met |",
		"cairn ÷ NATS | 19.5 | at least 20 | **MISSED** |",
		"bulk throughput ÷ release b0ad1b00 | 0.94 | at least 0.95 | **MISSED** |",
		"batches of 64 records | 3.5 | at most 4 | met |",
		"idle nodes: CPU time ÷ release 5dc0186c | 0.4 | at most 1 | met |",
	} {
		if !strings.Contains(report, want) {
			t.Errorf("the report lacks %q", want)
		}
	}
	if strings.Contains(report, "Card, 50 records/s, 64 partitions") {
		t.Error("a failed cell was checked")
	}
	if t.Failed() {
		t.Log(report)
	}
}

func TestUpdate(t *testing.T) {
	f := example()
	page, err := f.Update("before\n" + marked("idle", "old\n") + "\nbetween\n" + marked("limits", "") + "\nafter\n")
	again, _ := f.Update(page)
	if err != nil || again != page || strings.Contains(page, "old") || !strings.Contains(page, "| 25 |") ||
		!strings.HasPrefix(page, "before\n") || !strings.Contains(page, "\nbetween\n") || !strings.HasSuffix(page, "\nafter\n") {
		t.Errorf("error %v, page:\n%s", err, page)
	}
	for _, bad := range []string{"no markers", marked("typo", ""), marked("bulk", "")} {
		if _, err := f.Update(bad); err == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}

func TestPlots(t *testing.T) {
	plots := example().Plots()
	if len(plots) != 2 || !strings.Contains(plots["card.svg"], "stores 46 records/s") {
		t.Errorf("plots: %v", plots)
	}
	for name, image := range plots {
		if err := xml.Unmarshal([]byte(image), new(struct{})); err != nil || strings.Contains(image, "NaN") {
			t.Errorf("%s: %v\n%s", name, err, image)
		}
	}
}

func TestWriteAndRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "results.json")
	if err := example().Write(path); err != nil {
		t.Fatal(err)
	}
	if got, err := Read(path); err != nil || !reflect.DeepEqual(got, example()) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestNumber(t *testing.T) {
	for v, want := range map[float64]string{0: "–", 0.12345: "0.123", 8: "8", 99.96: "100", 999.6: "1,000", 1234567: "1,230,000"} {
		if got := number(v); got != want {
			t.Errorf("number(%v) = %q, want %q", v, got, want)
		}
	}
}

func TestAnUpdateKeepsTheHypervisorsShareOfEarlierRows(t *testing.T) {
	f := File{Seconds: 900, Stolen: 2}
	f.Extend(100*time.Second, 12)
	if f.Seconds != 1000 || f.Stolen != 3 {
		t.Errorf("got %v %% of %v s, want 3 %% of 1000 s", f.Stolen, f.Seconds)
	}
}

func TestAnOverviewSaysThatAJVMWhichFellBehindWasCompiling(t *testing.T) {
	r := &Row{Cells: []*Cell{{System: KafkaDefault, Samples: []Sample{{Behind: true, P99: 9000, JIT: 2 * jitBusy}}}}}
	if got, want := delay(p99).text(r, KafkaDefault), "falls behind (JIT still compiling)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
