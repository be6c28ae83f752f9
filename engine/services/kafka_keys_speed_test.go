package services_test

import (
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/node"
	"cairn/engine/node/nodetest"
)

// eventLoad is a load for BenchmarkConditionalAppend.
type eventLoad struct {
	name          string
	writers, keys int
	round         int  // records per round
	waits         bool // a writer waits for the acknowledgement of each record
}

// BenchmarkConditionalAppend sends the same records to a plain topic and to a conditional one, in
// alternating rounds. It reports the conditional topic's share of the plain topic's throughput: per
// second (the median of the rounds), and per second of CPU time of the node and the clients together.
// The records have ids of 36 bytes and values of 100. Each topic has one partition, and every key has
// three records before the first round.
func BenchmarkConditionalAppend(b *testing.B) {
	for _, load := range []eventLoad{
		{"single", 16, 10_000, 3200, true},
		{"batched-10k-keys", 1, 10_000, 100_000, false},
		{"batched-1M-keys", 1, 1_000_000, 100_000, false},
	} {
		b.Run(load.name, load.measure)
	}
}

func (l eventLoad) measure(b *testing.B) {
	cfg, deps := nodetest.New(b, b.TempDir(), 1, nil).Config(1)
	n, err := node.Open(cfg, deps)
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = n.Close() }()
	<-n.Ready()
	clients := make([]*kgo.Client, l.writers)
	for i := range clients {
		if clients[i], err = kgo.NewClient(kgo.SeedBrokers(n.Addresses()["kafka"].String()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0)); err != nil {
			b.Fatal(err)
		}
		defer clients[i].Close()
	}
	topics, warm := []string{"any", "conditional"}, 3*l.keys
	for _, name := range topics {
		if _, err := kadm.NewClient(clients[0]).CreateTopic(b.Context(), 1, 1, map[string]*string{"cairn.append": &name}, name); err != nil {
			b.Fatal(err)
		}
		for first := 0; first < warm; first += l.round {
			l.send(b, clients, l.records(name, first, min(l.round, warm-first)), false)
		}
	}
	var ratios []float64
	var cpu, wall [2]time.Duration
	for first := warm; b.Loop(); first += l.round {
		var took [2]time.Duration
		for j := range topics {
			i := (j + len(ratios)) % 2
			records := l.records(topics[i], first, l.round)
			began, used := time.Now(), processTime()
			l.send(b, clients, records, l.waits)
			took[i] = time.Since(began)
			time.Sleep(100 * time.Millisecond) // the index's background work counts for its own topic
			cpu[i], wall[i] = cpu[i]+processTime()-used, wall[i]+took[i]
		}
		ratios = append(ratios, float64(took[0])/float64(took[1]))
	}
	slices.Sort(ratios)
	b.ReportMetric(100*ratios[len(ratios)/2], "%-per-second")
	b.ReportMetric(100*float64(cpu[0])/float64(cpu[1]), "%-per-CPU")
	b.ReportMetric(float64(len(ratios)*l.round)/wall[0].Seconds(), "plain-records/s")
}

// records returns the records with the given numbers. Record n follows record n - keys.
func (l eventLoad) records(topic string, first, count int) []*kgo.Record {
	all, value := make([]*kgo.Record, count), make([]byte, 100)
	for i := range all {
		n, after := first+i, ""
		if n >= l.keys {
			after = fmt.Sprintf("%036d", n-l.keys)
		}
		all[i] = conditionalRecord(topic, fmt.Sprint("account-", n%l.keys), fmt.Sprintf("%036d", n), after)
		all[i].Value = value
	}
	return all
}

func (l eventLoad) send(b *testing.B, clients []*kgo.Client, records []*kgo.Record, waits bool) {
	var writers sync.WaitGroup
	for w, client := range clients {
		writers.Go(func() {
			var promise kgo.FirstErrPromise
			for i := w; i < len(records); i += len(clients) {
				if client.Produce(b.Context(), records[i], promise.Promise()); waits && promise.Err() != nil {
					break
				}
			}
			if err := promise.Err(); err != nil {
				b.Error(err)
			}
		})
	}
	writers.Wait()
}

func processTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // cannot fail with these arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
