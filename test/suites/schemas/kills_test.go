//go:build schemas

package schemas

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"cairn/test/harness"
)

var registryKills = flag.Int("schemas.kills", 30, "the number of kills during registrations")

// registrations holds what the nodes have acknowledged.
type registrations struct {
	t *testing.T

	mu       sync.Mutex
	schemas  map[int]string
	ids      map[string]int
	versions map[string]int // the ID, by the version's path
	byNode   [3]int
}

func (l *registrations) add(node int, subject, schema string, r reply) {
	l.mu.Lock()
	defer l.mu.Unlock()
	path := fmt.Sprint(versionsOf(subject), "/", r.Version)
	if s, id, v := l.schemas[r.ID], l.ids[schema], l.versions[path]; s != "" && s != schema || id != 0 && id != r.ID || v != 0 && v != r.ID {
		l.t.Errorf("%s has the ID %d and %s; earlier the ID had %s, the schema had %d, and the version %d", path, r.ID, schema, s, id, v)
	}
	l.schemas[r.ID], l.ids[schema], l.versions[path] = schema, r.ID, r.ID
	l.byNode[node]++
}

// await waits until each running node has acknowledged further registrations.
func (l *registrations) await(c *cluster) {
	count := func(node int) int {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.byNode[node]
	}
	before := [...]int{count(0), count(1), count(2)}
	for i, n := range c.Nodes {
		harness.Promptly(c.t, 20*time.Millisecond, "registrations", func() error {
			return harness.Expect(!n.Running() || count(i) >= before[i]+3, "node %d acknowledges none", n.ID)
		})
	}
}

// write registers schemas on one node, and reads each from every node at once. All writers send at
// the same ticks, and choose from the same few schemas and subjects.
func (l *registrations) write(ctx context.Context, nodes []registry, node int, random *rand.Rand) {
	const tick = 100 * time.Millisecond
	for ctx.Err() == nil {
		next := time.Now().Truncate(tick).Add(tick)
		time.Sleep(time.Until(next))
		subject, schema := fmt.Sprint("s", random.IntN(8)), avroWith(fmt.Sprint("f", next.UnixMilli(), "_", random.IntN(6)))
		r, err := nodes[node].try("POST", versionsOf(subject), object{"schema": schema})
		if isDown(r, err) {
			continue
		}
		if r.Code != 200 {
			l.t.Errorf("register on node %d: %s", node+1, r.Body)
			return
		}
		l.add(node, subject, schema, r)
		for _, other := range nodes {
			if got, err := other.try("GET", pathOfID(r.ID), nil); !isDown(got, err) && got.Schema != schema {
				l.t.Errorf("%s has %s for the new ID %d, want %s", other.url, got.Body, r.ID, schema)
			}
		}
	}
}

func isDown(r reply, err error) bool { return err != nil || r.Code == 503 || r.Code == 50301 }

func TestRegistrationsThroughKills(t *testing.T) {
	c := start(t, harness.Config{Nodes: 3})
	nodes, kafka := []registry{c.at(0), c.at(1), c.at(2)}, c.Kafka()
	l := &registrations{t: t, schemas: map[int]string{}, ids: map[string]int{}, versions: map[string]int{}}
	ctx, cancel := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	stop := func() { cancel(); writers.Wait() }
	defer stop()
	for i := range 6 {
		writers.Go(func() { l.write(ctx, nodes, i%3, rand.New(rand.NewPCG(1, uint64(i)))) })
	}
	for round := range *registryKills {
		l.await(c)
		var leader int
		harness.Eventually(t, "a full ISR", func() error {
			m, err := kadm.NewClient(kafka).Metadata(harness.Context(t), schemasTopic)
			p := m.Topics[schemasTopic].Partitions[0]
			leader = int(p.Leader) - 1
			return harness.Expect(len(p.ISR) == 3 && p.Leader > 0, "%+v, %v", p, err)
		})
		victims := []*harness.Node{c.Nodes[leader]}
		switch round % 10 {
		case 3, 6:
			victims[0] = c.Nodes[(leader+1)%3]
		case 9:
			victims = c.Nodes
		}
		if c.Kill(victims...); round%2 == 0 {
			l.await(c)
		}
		c.Start(victims...)
	}
	l.await(c)
	stop()
	for _, r := range nodes {
		for path, id := range l.versions {
			if got := r.want(200, "GET", path, nil); got.ID != id || r.want(200, "GET", pathOfID(id), nil).Schema != l.schemas[id] {
				t.Fatalf("%s%s is %s, want the ID %d with %s", r.url, path, got.Body, id, l.schemas[id])
			}
		}
	}
	t.Logf("%d kills, %d IDs, %d versions, acknowledged by node: %v", *registryKills, len(l.schemas), len(l.versions), l.byNode)
	harness.Eventually(t, "the topic", func() error { // it also has what was never acknowledged
		records, err := harness.Records(harness.Context(t), kafka, schemasTopic)
		for _, record := range records {
			var value struct {
				reply
				Subject string
			}
			harness.Must(t, json.Unmarshal(record.Value, &value))
			l.add(0, value.Subject, value.Schema, value.reply)
		}
		return err
	})
}

func TestBusyNodesLetOthersRegister(t *testing.T) {
	c := start(t, harness.Config{Nodes: 3})
	l := &registrations{t: t, schemas: map[int]string{}, ids: map[string]int{}, versions: map[string]int{}}
	ctx, cancel := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	defer func() { cancel(); writers.Wait(); t.Log("acknowledged by node:", l.byNode) }()
	for i := range 9 {
		r := c.at(i % 3)
		writers.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				name := fmt.Sprint("w", i, "_", n)
				got, err := r.try("POST", versionsOf(name), object{"schema": avroWith(name)})
				if got.Code != 200 {
					t.Errorf("%s: %s, %v", r.url, got.Body, err)
					return
				}
				l.add(i%3, name, avroWith(name), got)
			}
		})
	}
	for range 10 {
		l.await(c)
	}
}
