//go:build summaries

package summaries

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// zones have the dates of their clock changes, around which the readings are.
var zones = []struct {
	name    string
	changes []string
}{
	{"UTC", []string{"2025-01-01", "2024-02-29"}},
	{"Europe/Vienna", []string{"2025-03-30", "2025-10-26"}},
	{"America/New_York", []string{"2025-03-09", "2025-11-02"}},
	{"America/Santiago", []string{"2025-04-06", "2025-09-07"}},    // at midnight
	{"Australia/Lord_Howe", []string{"2025-04-06", "2025-10-05"}}, // by 30 minutes
	{"Asia/Kathmandu", []string{"2025-06-01"}},                    // +05:45
}

// query is a summary of one topic. reference.py reads it too.
type query struct {
	Topic, Zone, Every, DayStart, From, To string
	Fields, By                             []string
	Running                                bool // a jq filter
}

func (q query) args() []string {
	args := []string{"summarize", q.Topic, "--csv", "--time-zone", q.Zone}
	add := func(flag string, values ...string) {
		for _, value := range values {
			if value != "" {
				args = append(args, flag, value)
			}
		}
	}
	add("--field", q.Fields...)
	add("--by", q.By...)
	add("--every", q.Every)
	add("--day-start", q.DayStart)
	add("--from", q.From)
	add("--to", q.To)
	if q.Running {
		add("--jq", `.state == "running"`)
	}
	return args
}

// topic is a seeded topic, and the query for it.
type topic struct {
	query
	partitions int32
	uploads    []upload
}

// upload is records that are produced together.
type upload struct {
	records                []*kgo.Record
	transactional, aborted bool
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func newTopic(seed uint64) topic {
	r := rand.New(rand.NewPCG(seed, 0))
	zone := zones[seed%uint64(len(zones))]
	centre, _ := time.Parse(time.DateOnly, pick(r, zone.changes...))
	t := topic{query: newQuery(r, zone.name, centre), partitions: 1 + r.Int32N(3)}
	t.Topic = fmt.Sprint("seed-", seed)
	keys, count := 1+r.IntN(12), 200+r.IntN(400)
	if seed%67 == 1 {
		keys, count, t.By, t.From, t.To, t.Running = 10_000, 30_000, []string{"key"}, "", "", false
	}
	var all []*kgo.Record
	for i := range count {
		// Times are whole multiples of five minutes or just before, so that many are at a bound or
		// equal.
		at := centre.Add(time.Duration(i*6*24*12/count-3*24*12)*5*time.Minute - time.Duration(r.IntN(2))*time.Millisecond)
		record := &kgo.Record{Topic: t.Topic, Partition: r.Int32N(t.partitions), Timestamp: at, Key: fmt.Append(nil, "m", i%keys), Value: newValue(r)}
		if r.IntN(10) > 0 {
			record.Headers = []kgo.RecordHeader{{Key: "site", Value: []byte(pick(r, "Graz", "Köln, Süd"))}}
		}
		if keys < 100 && r.IntN(30) == 0 {
			record.Key = nil
		}
		all = append(all, record)
		if r.IntN(8) == 0 { // a repeated reading, or another one at the same time
			again := *record
			again.Partition, again.Value = r.Int32N(t.partitions), pick(r, record.Value, newValue(r))
			all = append(all, &again)
		}
	}
	t.uploads = divide(r, all)
	return t
}

func newQuery(r *rand.Rand, zone string, centre time.Time) query {
	q := query{
		Zone: zone, Every: pick(r, "", "15m", "1h", "1h", "8h", "1d", "1d", "1w", "1mo"), Running: r.IntN(8) == 0,
		Fields: pick(r, []string{"temp"}, []string{"motor.turns", "temp"}),
		By:     pick(r, nil, []string{"key"}, []string{"key"}, []string{"header:site"}, []string{"field:line", "key"}),
	}
	if zone == "Australia/Lord_Howe" && q.Every == "1h" { // the reference cannot express an hour of 30 minutes
		q.Every = "15m"
	}
	if !slices.Contains([]string{"", "15m", "1h"}, q.Every) {
		q.DayStart = pick(r, "", "06:00", "05:30")
	}
	bound := func(days int) string {
		date := centre.AddDate(0, 0, days).Format(time.DateOnly)
		return pick(r, "", date, date, date+" 13:20:00")
	}
	q.From, q.To = bound(-r.IntN(3)), bound(1+r.IntN(2))
	return q
}

func newValue(r *rand.Rand) []byte {
	temp := fmt.Sprintf("%.*f", r.IntN(13), r.NormFloat64()*40)
	members := []string{
		`"state":` + pick(r, `"running"`, `"running"`, `"idle"`), `"line":` + pick(r, `"A"`, `"B"`, `7`, `null`),
		fmt.Sprintf(`"motor":{"temp":1,"turns":%d}`, 1<<53+r.Int64N(1<<62)),
	}
	switch r.IntN(30) {
	case 0:
		return nil
	case 1:
		return []byte(pick(r, "offline", `{"temp":12`))
	case 2: // the field is missing
	case 3, 4:
		members = append(members, `"temp":`+pick(r, `null`, `"ERR"`, `"`+temp+`"`))
	default:
		members = append(members, `"temp":`+temp)
	}
	r.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	return []byte("{" + strings.Join(members, ",") + "}")
}

// divide makes uploads of records in the order of their times. One upload comes late, and one is
// sent in an aborted transaction before its repetition.
func divide(r *rand.Rand, all []*kgo.Record) []upload {
	var uploads []upload
	for records := range slices.Chunk(all, len(all)/5+1) {
		uploads = append(uploads, upload{records: records, transactional: r.IntN(6) == 0})
	}
	late := r.IntN(len(uploads) - 1)
	uploads = slices.Concat(uploads[:late], uploads[late+1:], uploads[late:late+1])
	failed, aborted := r.IntN(len(uploads)), upload{transactional: true, aborted: true}
	for _, record := range uploads[failed].records {
		aborted.records = append(aborted.records, new(*record))
	}
	return slices.Insert(uploads, failed, aborted)
}
