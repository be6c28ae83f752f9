//go:build summaries

package summaries

import (
	"encoding/csv"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

var topicCount = flag.Uint64("summaries.topics", 200, "the number of seeded topics")

func TestMain(m *testing.M) { harness.Main(m) }

var smallNode = []string{"--memory", "64MiB"}

func TestEqualsDuckDB(t *testing.T) {
	python := harness.Download(t, "python_env duckdb", "$venv/bin/python")
	c := harness.StartCluster(t, harness.Config{Flags: []string{"--memory", "256MiB"}})
	p := newProducer(t, c)
	var records, queries strings.Builder
	var all []query
	for seed := range *topicCount {
		topic := newTopic(seed)
		createTopic(t, p.plain, topic.Topic, topic.partitions)
		for _, u := range topic.uploads {
			p.send(u)
			harness.Must(t, u.describe(json.NewEncoder(&records)))
		}
		all = append(all, topic.query)
		harness.Must(t, json.NewEncoder(&queries).Encode(topic.query))
	}
	p.awaitMarkers()
	var want [][][]string
	script := harness.Source(t, "test/suites/summaries/testdata/reference.py")
	harness.Must(t, json.Unmarshal([]byte(harness.Output(t, "", python, script, c.File("records", records.String()), c.File("queries", queries.String()))), &want))
	rows := 0
	for i, q := range all {
		got, err := csv.NewReader(strings.NewReader(c.CLI(q.args()...))).ReadAll()
		harness.Must(t, err)
		if err := compare(q, got[1:], want[i]); err != nil {
			t.Errorf("cairn %s: %v", strings.Join(q.args(), " "), err)
		}
		rows += len(want[i])
	}
	t.Logf("compared %d rows of %d topics", rows, len(all))
}

func createTopic(t testing.TB, client *kgo.Client, name string, partitions int32) {
	_, err := kadm.NewClient(client).CreateTopic(harness.Context(t), partitions, 1, map[string]*string{"retention.ms": new("-1")}, name)
	harness.Must(t, err)
}

// producer sends uploads.
type producer struct {
	t                    *testing.T
	plain, transactional *kgo.Client
}

func newProducer(t *testing.T, c *harness.Cluster) producer {
	options := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(10 * time.Millisecond), kgo.ProducerBatchMaxBytes(32 << 10)}
	return producer{t, c.Kafka(options...), c.Kafka(append(options, kgo.TransactionalID("uploads"))...)}
}

func (p producer) send(u upload) {
	ctx := harness.Context(p.t)
	if !u.transactional {
		harness.Must(p.t, p.plain.ProduceSync(ctx, u.records...).FirstErr())
		return
	}
	harness.Must(p.t, p.transactional.BeginTransaction())
	harness.Must(p.t, p.transactional.ProduceSync(ctx, u.records...).FirstErr())
	harness.Must(p.t, p.transactional.EndTransaction(ctx, kgo.TransactionEndTry(!u.aborted)))
}

// awaitMarkers waits until no partition has an open transaction.
func (p producer) awaitMarkers() {
	admin := kadm.NewClient(p.plain)
	harness.Eventually(p.t, "the end of the transactions", func() error {
		stable, stableErr := admin.ListCommittedOffsets(harness.Context(p.t))
		ends, err := admin.ListEndOffsets(harness.Context(p.t))
		ends.Each(func(end kadm.ListedOffset) {
			if s, _ := stable.Lookup(end.Topic, end.Partition); s.Offset != end.Offset {
				err = fmt.Errorf("%s is stable up to offset %d of %d", end.Topic, s.Offset, end.Offset)
			}
		})
		return errors.Join(stableErr, err)
	})
}

// describe writes the produced records for reference.py.
func (u upload) describe(e *json.Encoder) error {
	for _, r := range u.records {
		line := map[string]any{"topic": r.Topic, "part": r.Partition, "position": r.Offset, "millis": r.Timestamp.UnixMilli(), "aborted": u.aborted}
		if r.Key != nil {
			line["key"] = string(r.Key)
		}
		if r.Value != nil {
			line["value"] = string(r.Value)
		}
		for _, h := range r.Headers {
			line[h.Key] = string(h.Value)
		}
		if err := e.Encode(line); err != nil {
			return err
		}
	}
	return nil
}

// compare compares cairn's rows with DuckDB's, whose first cell is the start in milliseconds. Every
// figure must be equal, except that DuckDB's mean is a float64.
func compare(q query, got, want [][]string) error {
	if len(got) != len(want) || len(want) == 0 {
		return fmt.Errorf("cairn has %d rows, and DuckDB %d", len(got), len(want))
	}
	for i, row := range got {
		start := "0"
		if q.Every != "" {
			at, err := time.Parse(time.RFC3339, row[0])
			if err != nil {
				return err
			}
			start, row = strconv.FormatInt(at.UnixMilli(), 10), row[2:]
		}
		row = append([]string{start}, row...)
		names := len(q.By) + 2
		if !slices.Equal(row[:names], want[i][:names]) || !equalFigures(row[names:], want[i][names:]) {
			return fmt.Errorf("row %d is\n%q, and DuckDB has\n%q", i, row, want[i])
		}
	}
	return nil
}

func equalFigures(got, want []string) bool {
	const mean = 3
	for i := range want {
		a, okA := new(big.Rat).SetString(got[i])
		b, okB := new(big.Rat).SetString(want[i])
		if !okA || !okB {
			return false
		}
		x, _ := a.Float64()
		y, _ := b.Float64()
		if near := i == mean && math.Abs(x-y) <= 1e-15*math.Abs(y); !near && a.Cmp(b) != 0 {
			return false
		}
	}
	return true
}
