package history

import (
	"math"
	"strconv"
	"strings"
	"time"

	"cairn/engine/base/pressure"
)

// Metric is one of the recorded values.
type Metric struct {
	Name, Unit string
	// of computes the value from the readings at the end and at the start of an interval.
	of func(now, before *reading) float64
}

// Metrics lists the recorded values, in the order of Sample.Values. Rates and latencies are this node's.
var Metrics = [...]Metric{
	{"kafka_received_bytes", "bytes/s", func(n, b *reading) float64 { return n.kafkaRate(b, n.kafka.ReceivedBytes-b.kafka.ReceivedBytes) }},
	{"kafka_received_records", "1/s", func(n, b *reading) float64 { return n.kafkaRate(b, n.kafka.ReceivedRecords-b.kafka.ReceivedRecords) }},
	{"kafka_sent_bytes", "bytes/s", func(n, b *reading) float64 { return n.kafkaRate(b, n.kafka.SentBytes-b.kafka.SentBytes) }},
	{"kafka_produce_p50", "seconds", func(n, b *reading) float64 { return n.produce.quantile(b.produce, 0.5) }},
	{"kafka_produce_p99", "seconds", func(n, b *reading) float64 { return n.produce.quantile(b.produce, 0.99) }},
	{"kafka_offline_partitions", "count", func(n, _ *reading) float64 { return known(n.hasKafka, float64(n.kafka.Offline)) }},
	{"kafka_under_replicated_partitions", "count", func(n, _ *reading) float64 { return known(n.hasKafka, float64(n.kafka.UnderReplicated)) }},
	{"zookeeper_reads", "1/s", func(n, b *reading) float64 { return n.rate(b, n.reads.count()-b.reads.count()) }},
	{"zookeeper_writes", "1/s", func(n, b *reading) float64 { return n.rate(b, n.writes.count()-b.writes.count()) }},
	{"zookeeper_write_p99", "seconds", func(n, b *reading) float64 { return n.writes.quantile(b.writes, 0.99) }},
	{"disk_used", "ratio", func(n, _ *reading) float64 {
		return highest(n.machine.Disks, func(d pressure.Disk) float64 { return 1 - float64(d.Free)/float64(d.Total) })
	}},
	{"flash_life_used", "ratio", func(n, _ *reading) float64 {
		return highest(n.machine.Flash, func(f pressure.Flash) float64 { return known(f.UsedPercent > 0, float64(f.UsedPercent)/100) })
	}},
	{"temperature", "celsius", func(n, _ *reading) float64 {
		return highest(n.machine.Heat, func(h pressure.Heat) float64 { return h.Celsius })
	}},
	{"memory_own", "bytes", func(n, _ *reading) float64 { return known(n.machine.Own > 0, float64(n.machine.Own)) }},
	{"memory_available", "bytes", func(n, _ *reading) float64 { return known(n.machine.Total > 0, float64(n.machine.Available)) }},
}

// reading is the state of all sources at one time.
type reading struct {
	at                     time.Duration
	machine                pressure.Machine
	kafka                  Kafka
	hasKafka               bool
	produce, reads, writes histogram
}

func read(d *Deps) reading {
	r := reading{at: d.Clock.Now().Mono, machine: d.Machine(), hasKafka: d.Kafka != nil}
	if r.hasKafka {
		r.kafka = d.Kafka()
	}
	// The metrics library offers no other access to a histogram's buckets than its text.
	var text strings.Builder
	d.Metrics.Write(&text)
	r.produce = findHistogram(text.String(), `cairn_kafka_request_seconds_bucket{api="Produce",le="`)
	r.reads = findHistogram(text.String(), `cairn_zookeeper_request_seconds_bucket{kind="read",le="`)
	r.writes = findHistogram(text.String(), `cairn_zookeeper_request_seconds_bucket{kind="write",le="`)
	return r
}

func (r *reading) since(before *reading) Sample {
	s := Sample{End: r.at}
	for i, m := range Metrics {
		s.Values[i] = float32(m.of(r, before))
	}
	return s
}

// rate returns an increase per second. It is unknown if the counter has shrunk.
func (r *reading) rate(before *reading, increase float64) float64 {
	return known(increase >= 0 && r.at > before.at, increase/(r.at-before.at).Seconds())
}

func (r *reading) kafkaRate(before *reading, increase int64) float64 {
	return known(r.hasKafka, r.rate(before, float64(increase)))
}

func known(is bool, value float64) float64 {
	if !is {
		return math.NaN()
	}
	return value
}

// highest returns the highest known value, or NaN.
func highest[T any](list []T, value func(T) float64) float64 {
	top := math.NaN()
	for _, item := range list {
		if v := value(item); v > top || math.IsNaN(top) {
			top = v
		}
	}
	return top
}

// histogram holds cumulative counts by ascending upper bound. It is empty before the first observation.
type histogram []struct{ bound, count float64 }

// findHistogram reads the lines that consist of the prefix, a bound, `"} ` and a count.
func findHistogram(text, prefix string) (h histogram) {
	for line := range strings.Lines(text) {
		rest, found := strings.CutPrefix(line, prefix)
		if !found {
			continue
		}
		boundText, countText, _ := strings.Cut(rest, `"} `)
		bound, err := strconv.ParseFloat(boundText, 64)
		count, countErr := strconv.ParseFloat(strings.TrimSpace(countText), 64)
		if err == nil && countErr == nil {
			h = append(h, struct{ bound, count float64 }{bound, count})
		}
	}
	return h
}

func (h histogram) count() float64 { return h.countAt(len(h) - 1) }

func (h histogram) countAt(i int) float64 {
	if i < 0 || i >= len(h) {
		return 0
	}
	return h[i].count
}

// quantile estimates a quantile of the observations since an earlier state of the histogram, as
// Prometheus's histogram_quantile does. It is NaN without such observations.
func (h histogram) quantile(before histogram, q float64) float64 {
	rank := q * (h.count() - before.count())
	lower, below := 0.0, 0.0
	for i := 0; rank > 0 && i < len(h); i++ {
		count := h[i].count - before.countAt(i)
		switch {
		case count < rank:
			lower, below = h[i].bound, count
		case math.IsInf(h[i].bound, 1):
			return lower
		default:
			return lower + (h[i].bound-lower)*(rank-below)/(count-below)
		}
	}
	return math.NaN()
}
