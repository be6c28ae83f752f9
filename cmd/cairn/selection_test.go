package main

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/engine/format/timefield"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestEveryReaderSelectsTheSameRecords compares all readers with a model, around a change of the
// clocks, and with timestamps in any order. Record i has the field id = 2^i, so a sum names a set.
func TestEveryReaderSelectsTheSameRecords(t *testing.T) {
	t.Parallel()
	s, random := serveNode(t), rand.New(rand.NewPCG(1, 93))
	day, keys := time.Date(2026, 3, 28, 0, 0, 0, 0, time.UTC), []string{"a/x/t", "a/y/t", "a/x", "a", "b/x/t", "C#"}
	type record struct {
		key string
		at  time.Time
	}
	var records []record
	lines := ""
	for i := range 40 {
		r := record{keys[random.IntN(len(keys))], day.Add(time.Duration(random.IntN(72)) * time.Hour)}
		records = append(records, r)
		lines += fmt.Sprintf(`{"key":%q,"timestamp":%d,"value":"{\"id\":%d,\"n\":%d}"}`+"\n", r.key, r.at.UnixMilli(), int64(1)<<i, i)
	}
	s.report([]step{{line: "topic create t retention.ms=-1"}, {line: "produce t --input-format records", in: lines}})
	filters := [][2]string{{"", ".*"}, {"#", ".*"}, {"a/#", "a.*"}, {"a/+/t", "a/./t"}, {"+/x/#", "./x.*"}, {"a/x", "a/x"}, {"C#", "C#"}, {"+", "a|C#"}}
	for range 30 {
		zone, _ := timefield.LoadZone([]string{"UTC", "Europe/Vienna", "Asia/Tokyo"}[random.IntN(3)])
		from := day.Add(time.Duration(random.IntN(36)) * time.Hour).In(zone)
		to, filter, least := from.Add(time.Duration(1+random.IntN(48))*time.Hour), filters[random.IntN(len(filters))], random.IntN(20)
		spell := func(at time.Time) string {
			return []string{at.Format("2006-01-02 15:04"), at.Format(time.RFC3339), fmt.Sprint("@", at.Unix())}[random.IntN(3)]
		}
		var want, ofAllTimes int64
		for i, r := range records {
			if regexp.MustCompile("^("+filter[1]+")$").MatchString(r.key) && i >= least {
				ofAllTimes += 1 << i
				if !r.at.Before(from) && r.at.Before(to) {
					want += 1 << i
				}
			}
		}
		q := url.Values{"from_time": {spell(from)}, "to_time": {spell(to)}, "time_zone": {zone.String()}, "key_filter": {filter[0]}, "jq": {fmt.Sprint(".n >= ", least)}}
		for reader, output := range s.readAll(q) {
			if got := sumOfIDs(output); got != want {
				t.Errorf("%s with %v gives %b, want %b", reader, q, got, want)
			}
		}
		if r := cairn("", "transform", "test", "--from=t", "--key", filter[0], "--jq", "select("+q.Get("jq")+")", "--data", s.data); sumOfIDs(r.out) != ofAllTimes {
			t.Errorf("a transform with %v gives %s%s", q, r.out, r.errs)
		}
		r := s.doArgs("", []string{"group", "reset", "g", "--topic=t", "--dry-run", "--json", "--to", q.Get("from_time"), "--time-zone", zone.String()})
		if first := slices.IndexFunc(records, func(r record) bool { return !r.at.Before(from) }); !strings.Contains(r.out, fmt.Sprintf(`"committed":%d,`, first)) {
			t.Errorf("a reset to %s gives %s%s, want %d", from, r.out, r.errs, first)
		}
	}
}

// readAll returns the output of each command and route for a selection of topic t.
func (s *testNode) readAll(q url.Values) map[string]string {
	outputs := map[string]string{}
	for _, line := range []string{"consume t", "logs t", "summarize t --fields id --json"} {
		r := cairn("", append(strings.Fields(line), "--from", q.Get("from_time"), "--to", q.Get("to_time"), "--time-zone", q.Get("time_zone"),
			"--key", q.Get("key_filter"), "--where", q.Get("jq"), "--data", s.data)...)
		if r.code != cli.ExitOK {
			s.t.Fatalf("%s: %s", r.line, r.errs)
		}
		outputs[line] = r.out
	}
	for _, route := range []string{"records?", "export?", "logs?", "summary?fields=id&"} {
		at := cli.HTTPClient{Client: cli.Web, Base: "http://" + s.address("http")}
		body, err := at.Call(s.t.Context(), http.MethodGet, "/api/v1/topics/t/"+route+q.Encode(), nil)
		if err != nil {
			s.t.Fatalf("%s with %v: %v", route, q, err)
		}
		outputs[route] = string(body)
	}
	return outputs
}

func sumOfIDs(output string) (sum int64) {
	for _, match := range regexp.MustCompile(`"(?:id\\?|sum)":"?(\d+)`).FindAllStringSubmatch(output, -1) {
		n, _ := strconv.ParseInt(match[1], 10, 64)
		sum += n
	}
	return sum
}

func TestKeysAreSelectedBeforeValuesAreRead(t *testing.T) {
	t.Parallel()
	s := serveNode(t)
	local := " --data " + s.data
	s.report([]step{{line: `produce t --key-separator = a/json={"v":1} b/json={"v":2} a/text=Online +={"v":4} c={"v":8}`}})
	s.exactly(t, "consume t --key +/json --last 1 --jq .v", "2\n")
	expect(t, "", "transform test --from t --key +/json --jq .v"+local, cli.ExitOK, "1\n2\n")
	expect(t, "", "transform test --from t --key a/#"+local, cli.ExitOK, "Online")
	expect(t, "", "summarize t --field v --json --key +"+local, cli.ExitOK, `"sum":4`) // as in earlier releases
	expect(t, "", "summarize t --field v --key c --jq .v/=2"+local, cli.ExitOK, "only selects records")
	expect(t, "", "consume t -e --key c --where .v/=2"+local, cli.ExitOK, "only selects records")
	if r := expect(t, "", "summarize t --field v --key c --jq select(.v>1)"+local, cli.ExitOK, "8"); r.errs != "" {
		t.Error(r.errs)
	}

	expect(t, "", "transform create x --from t --to out --key a/# --jq .v"+local, cli.ExitOK, "")
	expect(t, "", "transform update x --jq .w"+local, cli.ExitUsage, "give both")
	eventually(t, "", "acknowledge"+local, "dead-letters  connector/x")
	expect(t, "", "doctor --json"+local, cli.ExitFailed, `"command":"cairn acknowledge dead-letters connector/x"`)
	expect(t, "", "acknowledge dead-letters connector/y"+local, cli.ExitFailed, "no finding matches")
	expect(t, "", "acknowledge dead-letters connector/x"+local, cli.ExitOK, "Acknowledged 1 finding")
	eventually(t, "", "acknowledge"+local, "No finding")
}

func testAmbiguousPositions(_ *testing.T, s *testNode) {
	s.report([]step{
		{line: "produce far a"},
		{line: "group reset far --topic far --to 1773475200", code: cli.ExitUsage, errs: "--to @1773475200 for the time, or --to offset:1773475200"},
		{line: "consume far --to 20260314", code: cli.ExitUsage, errs: "--to 2026-03-14 for the time"},
		{line: "group reset far --topic far --to offset:1773475200", out: []string{"far far 0 1"}},
		{line: "consume far --to 2147483647", out: []string{"a"}},
	})
}

func testAGroupPassesMarkers(t *testing.T, s *testNode) {
	s.report([]step{{line: "topic create marked"}})
	client := s.client(kgo.TransactionalID("marked"))
	s.begin(client, "marked", "a")
	if err := client.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
	eventually(t, "", "topic describe marked --json --data "+s.data, `"end":2`)
	s.exactly(t, "consume marked --group marked --to-end --committed", "a\n")
	s.report([]step{{line: "group describe marked", out: []string{"lag 0"}}})
}
