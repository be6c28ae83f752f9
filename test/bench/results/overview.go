package results

import "strings"

// headline is one line of an overview: one figure of one row, for several systems side by side.
type headline struct {
	title, row string
	metric
}

// metric is a figure of a whole cell.
type metric struct {
	of             func(*Row, *Cell) float64
	higherIsBetter bool
	latency        bool // the figure is only a lower bound if the system fell behind
}

func medianOf(of figure) func(*Row, *Cell) float64 {
	return func(_ *Row, c *Cell) float64 { return c.figures(of).Median() }
}

func cost(of figure) metric  { return metric{of: medianOf(of)} }
func delay(of figure) metric { return metric{of: medianOf(of), latency: true} }

var (
	recordRate    = metric{of: medianOf(rate), higherIsBetter: true}
	sustainedRate = metric{of: func(_ *Row, c *Cell) float64 { return c.Sustained }, higherIsBetter: true}
	byteRate      = metric{of: func(r *Row, c *Cell) float64 { return c.figures(r.megabytes(rate)).Median() }, higherIsBetter: true}

	brokers = []string{Cairn, KafkaFlush, NATSSync, KafkaDefault, NATSDefault}
)

// overview is a short table for the guide. It must include the figures in which cairn loses.
type overview struct {
	systems []string
	lines   []headline
}

// overviews holds the overviews by the names of their sections.
var overviews = map[string]overview{
	"overview-card": {brokers, []headline{
		{"Highest records/s with p99 within 0.5 s", "sustained", sustainedRate},
		{"Records/s in large batches", "batched", recordRate},
		{"1,000 records/s: p99, ms", "card-1000x64", delay(p99)},
		{"1,000 records/s: bytes written per byte", "card-1000x64", cost(wear)},
		{"50 records/s: memory, MB", "card-50x64", cost(memory)},
		{"Three nodes, 1,000 records/s: p99, ms", "card3-1000x64", delay(p99)},
		{"Three nodes, 1,000 records/s: CPU, µs per record", "card3-1000x64", cost(cpuPerRecord)},
	}},
	"overview-fast": {brokers, []headline{
		{"One record in flight: records/s", "sync", recordRate},
		{"Bulk, 1 partition: MB/s", "bulk-1", byteRate},
		{"Bulk, 64 partitions: MB/s", "bulk-64", byteRate},
		{"Bulk consumer: CPU, µs per record", "bulk-64", cost(consumeCPU)},
		{"Three idle nodes: CPU, ms/s", "idle", cost(cpu)},
	}},
	"overview-zookeeper": {[]string{Cairn, ZooKeeper}, []headline{
		{"Fast disk: writes/s", "zookeeper3-fast", recordRate},
		{"SD card, 1,000 writes/s: p99, ms", "zookeeper3-card", delay(p99)},
		{"The same: CPU, µs per write", "zookeeper3-card", cost(cpuPerRecord)},
		{"The same: memory, MB", "zookeeper3-card", cost(memory)},
	}},
}

// table returns "" if the run lacks one of the rows, so that no line disappears unnoticed.
func (o overview) table(f *File) string {
	var lines [][]string
	for _, h := range o.lines {
		r := f.Row(h.row)
		if r == nil {
			return ""
		}
		line := []string{h.title}
		for _, system := range o.systems {
			line = append(line, h.text(r, system))
		}
		lines = append(lines, line)
	}
	return markdownTable(append([]string{"Figure"}, o.systems...), lines)
}

// text formats the figure of cairn's defaults, or that of a peer's best variant. A variant's name
// starts with the peer's.
func (m metric) text(r *Row, system string) string {
	var best *Cell
	for _, c := range r.Cells {
		matches := c.System == system || system != Cairn && strings.HasPrefix(c.System, system)
		if matches && c.measured() && (best == nil || (m.of(r, c) > m.of(r, best)) == m.higherIsBetter) {
			best = c
		}
	}
	switch {
	case best == nil:
		return number(0)
	case m.latency && best.behind():
		return "falls behind" + best.jitNote()
	}
	return number(m.of(r, best)) + best.jitNote()
}
