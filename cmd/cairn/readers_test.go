package main

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/engine/format/timefield"

	"github.com/twmb/franz-go/pkg/kgo"
)

// modelRecord is a record of a modelTopic. Record i has the fields id = 2^i and n = i, so a sum of
// IDs names a set of records.
type modelRecord struct {
	key       string
	at        time.Time
	partition int32
	offset    int64
	aborted   bool
}

// modelTopic is the topic t and what it holds. Its timestamps are in any order, in the three days
// around a change of the clocks in Europe.
type modelTopic struct {
	s       *testNode
	random  *rand.Rand
	records []*modelRecord
	plain   *kgo.Client
	tills   [2]*kgo.Client
	open    [2][]*modelRecord // by till
}

var (
	modelDay  = time.Date(2026, 3, 28, 0, 0, 0, 0, time.UTC)
	modelKeys = []string{"a/x/t", "a/y/t", "a/x", "a", "b/x/t", "C#"}
)

func newModelTopic(s *testNode, random *rand.Rand) *modelTopic {
	s.report([]step{{line: "topic create t retention.ms=-1 cairn.key.index=true --partitions 2"}})
	manual := kgo.RecordPartitioner(kgo.ManualPartitioner())
	m := &modelTopic{s: s, random: random, plain: s.client(manual, kgo.ProducerLinger(0))}
	for i := range m.tills {
		m.tills[i] = s.client(manual, kgo.ProducerLinger(0), kgo.TransactionalID(fmt.Sprint("till-", i)))
	}
	return m
}

// produce adds a record to a till's transaction, or outside any if till is negative.
func (m *modelTopic) produce(till int) {
	r := &modelRecord{key: modelKeys[m.random.IntN(len(modelKeys))], at: modelDay.Add(time.Duration(m.random.IntN(72)) * time.Hour), partition: m.random.Int32N(2)}
	client, i := m.plain, len(m.records)
	if till >= 0 {
		client = m.tills[till]
		if m.open[till] == nil {
			m.s.begin(client, "t")
		}
		m.open[till] = append(m.open[till], r)
	}
	sent := &kgo.Record{Topic: "t", Partition: r.partition, Key: []byte(r.key), Timestamp: r.at, Value: fmt.Appendf(nil, `{"id":%d,"n":%d}`, int64(1)<<i, i)}
	if err := client.ProduceSync(m.s.t.Context(), sent).FirstErr(); err != nil {
		m.s.t.Fatal(err)
	}
	r.offset = sent.Offset
	m.records = append(m.records, r)
}

// decide chooses the outcome of a till's transaction, and returns the function that ends it.
func (m *modelTopic) decide(till int) (end func()) {
	abort := m.random.IntN(2) == 0
	for _, r := range m.open[till] {
		r.aborted = abort
	}
	m.open[till] = nil
	return func() {
		if err := m.tills[till].EndTransaction(m.s.t.Context(), kgo.TransactionEndTry(!abort)); err != nil {
			m.s.t.Error(err)
		}
	}
}

func (m *modelTopic) sum(selects func(i int, r *modelRecord) bool) (sum int64) {
	for i, r := range m.records {
		if selects(i, r) {
			sum += 1 << i
		}
	}
	return sum
}

// TestEveryReaderSelectsTheSameRecords compares all readers with a model. In every third round, they
// begin while a transaction is open. The commands get their zone from a flag or from the machine.
func TestEveryReaderSelectsTheSameRecords(t *testing.T) {
	seeds := uint64(5)
	if testing.Short() {
		seeds = 1
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			m := newModelTopic(serveNode(t), rand.New(rand.NewPCG(seed, 93)))
			for range 30 {
				m.produce(m.random.IntN(3) - 1)
				if m.random.IntN(4) == 0 {
					m.decide(m.random.IntN(2))()
				}
			}
			m.decide(1)()
			for round := range 12 {
				var ending sync.WaitGroup
				if round%3 == 0 {
					m.produce(0)
					m.produce(-1)
					end := m.decide(0)
					ending.Add(1)
					// Any delay gives the same records. This one makes most readers wait.
					time.AfterFunc(200*time.Millisecond, func() { defer ending.Done(); end() })
				}
				m.compareReaders(t)
				ending.Wait()
			}
		})
	}
}

func (m *modelTopic) compareReaders(t *testing.T) {
	s, random := m.s, m.random
	filters := [][2]string{{"", ".*"}, {"", ".*"}, {"#", ".*"}, {"a/#", "a.*"}, {"a/+/t", "a/./t"}, {"+/x/#", "./x.*"}, {"a/x", "a/x"}, {"C#", "C#"}, {"+", "a|C#"}}
	zones := []string{"UTC", "Europe/Vienna", "Asia/Tokyo", "America/St_Johns"}
	zone, _ := timefield.LoadZone(zones[random.IntN(len(zones))])
	from := modelDay.Add(time.Duration(random.IntN(24)) * time.Hour).In(zone)
	to, filter, least := from.Add(time.Duration(1+random.IntN(60))*time.Hour), filters[random.IntN(len(filters))], random.IntN(10)
	spell := func(at time.Time) string {
		return []string{at.Format("2006-01-02 15:04"), at.Format("2006-01-02T15:04"), at.Format(time.RFC3339), fmt.Sprint("@", at.Unix())}[random.IntN(4)]
	}
	q := url.Values{"from_time": {spell(from)}, "to_time": {spell(to)}, "time_zone": {zone.String()}, "key_filter": {filter[0]}, "jq": {fmt.Sprint(".n >= ", least)}}
	zoneFlags := []string{"--time-zone", zone.String()}
	t.Setenv("TZ", zones[random.IntN(len(zones))])
	if random.IntN(2) == 0 {
		zoneFlags = nil
		t.Setenv("TZ", zone.String())
	}
	flags := append([]string{"--from", q.Get("from_time"), "--to", q.Get("to_time"), "--key", filter[0], "--where", q.Get("jq")}, zoneFlags...)
	uncommitted := random.IntN(4) == 0
	if uncommitted {
		q.Set("isolation", "read_uncommitted")
		flags = append(flags, "--uncommitted")
	}
	keys := regexp.MustCompile("^(" + filter[1] + ")$")
	passes := func(i int, r *modelRecord) bool { return keys.MatchString(r.key) && i >= least }
	want := m.sum(func(i int, r *modelRecord) bool {
		return passes(i, r) && !r.at.Before(from) && r.at.Before(to) && (uncommitted || !r.aborted)
	})
	for reader, r := range s.readAll(flags, q) {
		if got := sumOfIDs(r.out); got != want || r.code != cli.ExitOK {
			t.Errorf("%s with %v gives %b, want %b; %s", reader, q, got, want, r.errs)
		}
	}

	key := modelKeys[random.IntN(len(modelKeys))]
	r := cairn("", append([]string{"get", "t", key, "--history", "--at", q.Get("to_time"), "--data", s.data}, zoneFlags...)...)
	if want := m.sum(func(_ int, r *modelRecord) bool { return r.key == key && !r.at.After(to) && !r.aborted }); sumOfIDs(r.out) != want {
		t.Errorf("%s gives %s%s, want %b", r.line, r.out, r.errs, want)
	}
	s.report([]step{{line: "consume t --to-end"}}) // the following readers do not wait for transactions
	r = cairn("", "transform", "test", "--from=t", "--key", filter[0], "--jq", "select("+q.Get("jq")+")", "--data", s.data)
	if sumOfIDs(r.out) != m.sum(func(i int, r *modelRecord) bool { return passes(i, r) && !r.aborted }) {
		t.Errorf("a transform with %v gives %s%s", q, r.out, r.errs)
	}
	r = s.doArgs("", append([]string{"group", "reset", "g", "--topic=t", "--partition=0", "--dry-run", "--json", "--to", q.Get("from_time")}, zoneFlags...))
	if want := m.firstOffsetAt(from); !strings.Contains(r.out, fmt.Sprintf(`"committed":%d,`, want)) {
		t.Errorf("a reset to %s gives %s%s, want %d", from, r.out, r.errs, want)
	}
}

// firstOffsetAt is the result of a lookup by time in partition 0. As in Kafka, it may be a
// transaction marker, which has the current time, and shows here as a gap in the offsets.
func (m *modelTopic) firstOffsetAt(from time.Time) (offset int64) {
	for _, r := range m.records {
		switch {
		case r.partition != 0:
		case r.offset != offset, !r.at.Before(from):
			return offset
		default:
			offset++
		}
	}
	return offset
}

// readAll runs each command and route on topic t at the same time. A route that fails has the code 1.
func (s *testNode) readAll(flags []string, q url.Values) map[string]result {
	readers := map[string]func() result{}
	for _, line := range []string{"consume t", "consume t --csv", "logs t", "summarize t --fields id --json"} {
		readers[line] = func() result {
			return cairn("", slices.Concat(strings.Fields(line), flags, []string{"--data", s.data})...)
		}
	}
	for _, route := range []string{"records?", "export?", "export?format=csv&", "logs?", "summary?fields=id&", "summary/stream?format=jsonl&fields=id&", "series?field=id&"} {
		readers[route] = func() result { return s.getRoute("/topics/t/" + route + q.Encode()) }
	}
	return runAll(readers)
}

func runAll(readers map[string]func() result) map[string]result {
	var mu sync.Mutex // protects results
	var all sync.WaitGroup
	results := map[string]result{}
	for name, read := range readers {
		all.Go(func() {
			r := read()
			mu.Lock()
			defer mu.Unlock()
			results[name] = r
		})
	}
	all.Wait()
	return results
}

func (s *testNode) getRoute(path string) result {
	r := result{line: path}
	response, err := http.Get("http://" + s.address("http") + "/api/v1" + path)
	if err != nil {
		return result{path, cli.ExitUnready, "", err.Error()}
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if r.out = string(body); err != nil || response.StatusCode != http.StatusOK {
		r.code, r.out, r.errs = cli.ExitFailed, "", string(body)
	}
	return r
}

func sumOfIDs(output string) (sum int64) {
	var series struct {
		Points []struct {
			Count float64 `json:",string"`
			Mean  float64
		}
	}
	if json.Unmarshal([]byte(output), &series) == nil {
		for _, p := range series.Points {
			sum += int64(math.Round(p.Count * p.Mean))
		}
	}
	for _, match := range regexp.MustCompile(`"(?:id|sum)\\?"+:"?(\d+)`).FindAllStringSubmatch(output, -1) {
		n, _ := strconv.ParseInt(match[1], 10, 64)
		sum += n
	}
	return sum
}

// A result that needs a record on which the filter fails is no result.
func TestAStringIsNotOrderedAgainstANumber(t *testing.T) {
	t.Parallel()
	s := serveNode(t)
	s.report([]step{{line: `produce t {"id":1,"temp":"21.5"} {"id":2,"temp":90} {"id":4,"temp":"95"}`}})
	read := func(jq string) map[string]result {
		return s.readAll([]string{"--from=start", "--to=2200-01-01", "--where", jq}, url.Values{"jq": {jq}})
	}
	for reader, r := range read(".temp > 80") {
		isPage := reader == "records?" || reader == "logs?" // it counts the failures, and goes on
		failed := r.code == cli.ExitFailed || strings.Contains(r.out, `"code":"filter_failed"`)
		if failed == isPage || sumOfIDs(r.out)&^2 != 0 || !strings.Contains(r.out+r.errs, "(.temp | tonumber)") {
			t.Errorf("%s: %+v", reader, r)
		}
	}
	for reader, r := range read("(.temp | tonumber) > 80") {
		if r.code != cli.ExitOK || sumOfIDs(r.out) != 6 {
			t.Errorf("%s: %+v", reader, r)
		}
	}
	if r := s.getRoute("/topics/t/export?skip_failed=true&jq=.temp>80"); r.code != cli.ExitOK || sumOfIDs(r.out) != 2 {
		t.Errorf("%+v", r)
	}
}

func TestCommandsUseTheMachinesZoneAndImportsAskForOne(t *testing.T) {
	s := serveNode(t)
	const file, day = "time,id\n2026-07-01 00:30,1\n2026-07-01 23:30,2\n", " --from 2026-07-01 --to 2026-07-02 --data "
	const produce = "produce t --file - --input-format csv --time-field time"
	t.Setenv("TZ", "Europe/Vienna")
	s.report([]step{
		{line: "topic create t retention.ms=-1"},
		{line: produce, in: file, code: cli.ExitFailed, errs: `line 2: --time-field "time": "2026-07-01 00:30" has no offset`},
		{line: "produce t --input-format jsonl --time-field time", in: `{"time":"2026-07-01 00:30"}`, code: cli.ExitFailed, errs: "--time-zone"},
		{line: produce + " --time-zone local", in: file},
		{line: produce, in: "time,id\n2026-07-01T12:00:00Z,4\n"},
	})
	for setting, name := range map[string]string{"Europe/Vienna": "Europe/Vienna", "CET-1CEST,M3.5.0,M10.5.0/3": "CE", "UTC-2": "UTC+02:00"} {
		t.Setenv("TZ", setting)
		for _, line := range []string{"consume t", "logs t", "summarize t --field id --json"} {
			if r := cairn("", strings.Fields(line+day+s.data)...); sumOfIDs(r.out) != 7 || strings.Count(r.errs, "times are in "+name) != 1 {
				t.Errorf("TZ=%s: %+v", setting, r)
			}
		}
	}
	t.Setenv("TZ", "Europe/Vienna")
	expect(t, "", "consume t --csv"+day+s.data, cli.ExitOK, "2026-07-01T00:30:00.000+02:00")
	expect(t, "", "summarize t --field id --every 1d --csv --data "+s.data, cli.ExitOK, "2026-07-01T00:00:00+02:00,2026-07-02T00:00:00+02:00,id,3,")
	t.Setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")
	expect(t, "", "summarize t --field id --every 1d --data "+s.data, cli.ExitUsage, "set --time-zone")
	t.Setenv("TZ", "UTC")
	s.report([]step{{line: produce, in: file, errs: "timestamps from 2026-07-01T00:30:00Z"}})
}
