//go:build features

package features

import (
	"flag"
	"fmt"
	"testing"

	"cairn/test/bench/measure"
	"cairn/test/card"
	"cairn/test/harness"
)

// growthMax is the factor by which a cost may grow for ten times the input.
const growthMax = 12

var (
	rounds = flag.Int("features.rounds", 3, "the number of runs of which each figure is the median")
	nodes  = flag.Int("features.nodes", 1, "the size of the cluster, except on the SD card")
)

func TestMain(m *testing.M) {
	harness.Main(m, harness.Tool{Command: "kcat", Package: "kcat"}, harness.Tool{Command: "jq", Package: "jq"},
		harness.Tool{Command: "curl", Package: "curl"}, harness.Tool{Command: "mosquitto_pub", Package: "mosquitto-clients"})
}

// BenchmarkFeatures reports the figures of the larger input, and their ratios to the peer's and to
// those of the smaller input.
func BenchmarkFeatures(b *testing.B) {
	t := table{{
		"feature", "items", "CPU ms", "÷ peer", "wall ms", "flushes", "peer's", "requests", "peer's",
		"CPU growth", "flush growth", "request growth",
	}}
	for _, r := range rows {
		b.Run(r.name, func(b *testing.B) {
			alone := r
			alone.peer = ""
			small, _ := alone.measure(startSite(b, r, r.size/10, false))
			large, peer := r.measure(startSite(b, r, r.size, false))
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(large.cpu.Median(), "cpu-ms")
			t = append(t, []string{
				r.name, fmt.Sprint(r.size), median(large.cpu), ratio(large.cpu, peer.cpu), median(large.wall),
				median(large.flushes), median(peer.flushes), median(large.requests), median(peer.requests),
				growth(large.cpu, small.cpu), growth(large.flushes, small.flushes), growth(large.requests, small.requests),
			})
		})
	}
	t.print(fmt.Sprintf("Growth is the cost of the items ÷ that of a tenth of them; ! marks more than %d.", growthMax))
}

// BenchmarkCard reports how long the rows that wait for flushes take on three nodes with SD cards.
func BenchmarkCard(b *testing.B) {
	if err := card.Available(); err != nil {
		b.Skip(err)
	}
	t := table{{"feature", "items", "wall ms", "÷ peer", "CPU ms", "÷ peer", "flushes", "peer's", "requests", "peer's"}}
	for _, r := range rows {
		if r.cardSize == 0 {
			continue
		}
		b.Run(r.name, func(b *testing.B) {
			c, peer := r.measure(startSite(b, r, r.cardSize, true))
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(c.wall.Median(), "wall-ms")
			t = append(t, []string{
				r.name, fmt.Sprint(r.cardSize), median(c.wall), ratio(c.wall, peer.wall), median(c.cpu), ratio(c.cpu, peer.cpu),
				median(c.flushes), median(peer.flushes), median(c.requests), median(peer.requests),
			})
		})
	}
	t.print("Three nodes, each with the model SD card.")
}

// cost is what each run of a script has taken.
type cost struct {
	cpu      measure.Figures // milliseconds, in the shell's processes and in the nodes with their children
	wall     measure.Figures // milliseconds
	flushes  measure.Figures // of the node that has flushed most often
	requests measure.Figures // Kafka and ZooKeeper requests to all nodes, also from the nodes' services
}

// measure runs the feature and its peer in turns, and then kills the site's nodes.
func (r row) measure(s *site) (feature, peer cost) {
	defer s.kill()
	s.run(r.setup, 0)
	for run := range *rounds {
		s.run(r.each, 2*run)
		s.add(&feature, r.feature, 2*run)
		if r.peer != "" {
			s.run(r.each, 2*run+1)
			s.add(&peer, r.peer, 2*run+1)
		}
	}
	return feature, peer
}
