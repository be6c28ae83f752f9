package results

import (
	"fmt"
	"strings"

	"cairn/test/bench/measure"
)

// Check is one figure and its limit.
type Check struct {
	Name     string
	Measured bool // false if the run lacks a row or system that the figure needs
	Value    float64
	Limit    float64
	AtLeast  bool   // the limit is a minimum; otherwise it is a maximum
	Invalid  bool   // the value cannot meet the limit, for the reason in Note
	Note     string // shown after the value
}

// Met reports whether the figure was measured and is within its limit.
func (c Check) Met() bool {
	if c.AtLeast {
		return c.Measured && !c.Invalid && c.Value >= c.Limit
	}
	return c.Measured && !c.Invalid && c.Value <= c.Limit
}

// targets are the limits for one node on the card. A latency limit of 0 means that there is none.
var targets = []struct {
	row, name      string
	wear, p50, p99 float64
}{
	{"card-1000x1", "1,000 records/s, 1 partition", 10, 20, 100},
	{"card-1000x64", "1,000 records/s, 64 partitions", 8, 30, 150},
	{"card-1000x64-idempotent", "1,000 records/s, 64 partitions, idempotent librdkafka", 11, 80, 400},
	{"card-1000x1000", "1,000 records/s, 1,000 partitions", 14, 40, 3500},
	{"card-50x1", "50 records/s, 1 partition", 55, 15, 100},
	{"card-50x64", "50 records/s, 64 partitions", 60, 15, 150},
	{"card-50x1000", "50 records/s, 1,000 partitions", 120, 15, 800},
	{"card-50x64-interval", "50 records/s, 64 partitions, commit interval 500 ms", 16, 0, 0},
}

// sendLagMax is the delay of the load generator, in milliseconds, above which latencies are suspect.
const sendLagMax = 10

// Checks compares the run with all of cairn's limits.
func (f *File) Checks() (all []Check) {
	for _, t := range targets {
		c := f.cell(t.row, Cairn, 1)
		all = append(all, absolute("Card, "+t.name+": device bytes per byte", c, wear, t.wear))
		if t.p50 > 0 {
			all = append(all, absolute("Card, "+t.name+": p50 in ms", c, p50, t.p50),
				absolute("Card, "+t.name+": p99 in ms", c, p99, t.p99))
		}
	}
	replication := func(name, row string) Check {
		return ratio(name, f.cell(row, Cairn, 3), f.cell(row, Cairn, 1), cpuPerRecord, 4)
	}
	const lifeName = "Card, 50 records/s, 64 partitions, target life of five years: "
	life := f.cell("card-50x64-life", Cairn, 1)
	return append(all,
		absolute(lifeName+"GB written a day", life, gigabytesPerDay, 10),
		absolute(lifeName+"p50 in ms", life, p50, 100),
		ratio("Card: p50 of three replicas ÷ one node", f.cell("card3-1000x64", Cairn, 3), f.cell("card-1000x64", Cairn, 1), p50, 2.5),
		f.advantage("Card: sustained durable rate, cairn ÷ Kafka", KafkaFlush),
		f.advantage("Card: sustained durable rate, cairn ÷ NATS", NATSSync),
		f.againstRelease("Fast disk: bulk throughput", "release-bulk", 1, rate, 0.95, true),
		f.againstRelease("Fast disk: synchronous producer's rate", "release-sync", 1, rate, 0.95, true),
		f.pair("Share consumer, batches: CPU time ÷ Kafka", "share-batches", KafkaDefault, 1, cpuPerRecord, 0.5, false),
		f.pair("Share consumer, single records: CPU time ÷ Kafka", "share-single", KafkaDefault, 1, cpuPerRecord, 0.5, false),
		f.againstRelease("Plain consumer's rate", "plain-consumer", 1, rate, 0.98, true),
		replication("Fast disk: CPU time of three replicas ÷ one node, batches of 64 records", "replication-bulk"),
		replication("Fast disk: CPU time of three replicas ÷ one node, single records", "replication-small"),
		f.againstRelease("Three idle nodes: CPU time", "idle", 3, cpu, 1, false))
}

// absolute checks the median of a cell's trials.
func absolute(name string, c *Cell, of figure, limit float64) Check {
	check := Check{Name: name, Limit: limit}
	if c == nil {
		return check
	}
	check.Measured, check.Value = true, c.figures(of).Median()
	switch {
	case c.behind():
		check.Invalid, check.Note = true, "fell behind"
	case check.Value > limit && c.figures(func(s Sample) float64 { return s.SendLag }).Median() > sendLagMax:
		check.Note = "the machine was busy"
	}
	return check
}

// ratio checks a ÷ b. With ten or more pairs of trials, it also gives a confidence interval.
func ratio(name string, a, b *Cell, of figure, limit float64) Check {
	check := Check{Name: name, Limit: limit}
	if a == nil || b == nil {
		return check
	}
	above, below := a.figures(of), b.figures(of)
	check.Measured, check.Value = true, above.Median()/below.Median()
	switch {
	case a.behind() || b.behind():
		check.Invalid, check.Note = true, "fell behind"
	case len(above) == len(below) && len(above) >= 10:
		interval := measure.RatioInterval(above.Ratios(below))
		check.Value = interval.Middle
		check.Note = fmt.Sprintf("95 %% confidence: %.2f–%.2f", interval.Low, interval.High)
	}
	return check
}

// advantage divides the rate that cairn sustained by the lowest rate at which a peer's best variant
// failed. The search's resolution thus counts against cairn. A variant's name starts with the peer's.
func (f *File) advantage(name, peer string) Check {
	check := Check{Name: name, Limit: 20, AtLeast: true}
	ours := f.cell("sustained", Cairn, 1)
	if ours == nil {
		return check
	}
	var theirs float64
	for _, c := range f.Row("sustained").Cells {
		if strings.HasPrefix(c.System, peer) {
			if !c.measured() || c.Unsustained == 0 {
				return check
			}
			theirs = max(theirs, c.Unsustained)
		}
	}
	if theirs > 0 {
		check.Measured, check.Value = true, ours.Sustained/theirs
	}
	return check
}
