package fleet

import (
	"encoding/binary"
	"hash/crc32"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/api"
)

func TestEveryReportFits(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		text := func() string {
			return strings.Repeat([]string{"a", "<", "ü", "\x1b", "\xff"}[random.IntN(5)], random.IntN(600))
		}
		r := api.FleetReport{IntervalSeconds: 120, ClusterID: text(), Sender: text()}
		for range random.IntN(30) {
			r.Problems = append(r.Problems, api.FleetProblem{Code: text(), Subject: text(), Text: text()})
			r.Notes, r.Versions = append(r.Notes, text()), append(r.Versions, text())
		}
		name := strings.Repeat("c", nameBytesMax)
		r.Trust = slices.Repeat([]api.FleetTrust{{CAs: []string{text(), name, name, name, name}, ClientCA: name}}, 5)
		if got, err := Decode(Encode(r)); err != nil || int(got.ProblemCount) != len(r.Problems) {
			t.Fatalf("seed %d: a report with %d problems became %+v, %v", seed, len(r.Problems), got, err)
		}
	}
	want := api.FleetReport{IntervalSeconds: 5, ProblemCount: 1, Problems: []api.FleetProblem{{Code: "disk-full", Text: "Süd <b>"}}, Notes: []string{"a"}}
	if got, _ := Decode(Encode(want)); !reflect.DeepEqual(got, &want) {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}

func TestLargestReportWithoutFindingsFits(t *testing.T) {
	text, name := strings.Repeat("<", nameBytesMax), strings.Repeat("c", nameBytesMax)
	const most = 1<<31 - 1
	data := Encode(api.FleetReport{
		ClusterID: text, Sender: text, Versions: slices.Repeat([]string{text}, versionsMax),
		Node: most, IntervalSeconds: most, Nodes: most, NodesOnline: most, DiskUsedPercent: most, ProblemCount: most,
		BacklogRecords: 1<<63 - 1, BacklogBytes: 1<<63 - 1, BackupAgeSeconds: new(api.Int64(1 << 40)),
		Trust: slices.Repeat([]api.FleetTrust{{CAs: slices.Repeat([]string{name}, casMax), ClientCA: name}}, trustsMax), TrustPartial: true,
	})
	if len(data) > ReportBytesMax || strings.Count(string(data), name) != trustsMax*(casMax+1) {
		t.Fatalf("the report is %s", data)
	}
}

func TestShortenedTrustIsIncomplete(t *testing.T) {
	one := api.FleetTrust{CAs: []string{"cairn a"}}
	for name, trust := range map[string][]api.FleetTrust{
		"fits":         slices.Repeat([]api.FleetTrust{one}, trustsMax),
		"many stores":  slices.Repeat([]api.FleetTrust{one}, trustsMax+1),
		"many CAs":     {{CAs: slices.Repeat(one.CAs, casMax+1)}},
		"invalid name": {{ClientCA: "cairn <"}},
	} {
		got, err := Decode(Encode(api.FleetReport{IntervalSeconds: 5, Trust: trust}))
		if err != nil || got.TrustPartial == (name == "fits") {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"interval_seconds":1,"versions":["\u001b[2J"],"notes":["a b"],"problems":[{"code":"<!here>","text":"a\nb\u202e"}]}`))
	f.Add([]byte(`null`))
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := Decode(data)
		if err != nil {
			return
		}
		texts, codes := append(r.Versions, r.ClusterID, r.Sender), r.Notes
		for _, p := range r.Problems {
			texts, codes = append(texts, p.Subject, p.Text), append(codes, p.Code)
		}
		all := strings.Join(texts, "")
		if !utf8.ValidString(all) || strings.ContainsFunc(all, func(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Bidi_Control) }) ||
			slices.ContainsFunc(codes, func(c string) bool { return !isName(c) }) {
			t.Fatalf("decoded %q and %q", texts, codes)
		}
	})
}

func recordOf(value []byte) []byte {
	body := (&kmsg.Record{Value: value}).AppendTo(nil)[1:]
	return append(binary.AppendVarint(nil, int64(len(body))), body...)
}

func batchOf(offset int64, attributes int16, records []byte) []byte {
	data := (&kmsg.RecordBatch{FirstOffset: offset, Magic: 2, Attributes: attributes, MaxTimestamp: 1000, NumRecords: 1, Records: records}).AppendTo(nil)
	binary.BigEndian.PutUint32(data[8:], uint32(len(data)-batchPrefixBytes))
	binary.BigEndian.PutUint32(data[17:], crc32.Checksum(data[checksumStart:], crc32.MakeTable(crc32.Castagnoli)))
	return data
}

func TestBatches(t *testing.T) {
	record := recordOf(Encode(api.FleetReport{IntervalSeconds: 1}))
	good := batchOf(0, logAppendTimeBit, record)
	var h History
	err := h.AddBatches(slices.Concat(good, good, batchOf(1, 0, record), batchOf(2, logAppendTimeBit|1, record), batchOf(3, controlBit, record), good[:30]))
	if e := h.Entries; err != nil || h.Next != 4 || len(e) != 3 || e[0].Report == nil || e[1].Err != errCreateTime || e[2].Err != errCompressed {
		t.Fatalf("read %+v, %v", h, err)
	}
	if good[len(good)-3]++; new(History).AddBatches(good) != errCorrupt {
		t.Fatal("an altered batch was accepted")
	}
}

func FuzzBatches(f *testing.F) {
	f.Add(recordOf([]byte(`{"interval_seconds":1}`)))
	f.Add(batchOf(0, logAppendTimeBit, nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		var h History
		if err := h.AddBatches(batchOf(0, logAppendTimeBit, data)); err != nil {
			t.Fatal(err)
		}
		_ = h.AddBatches(data)
		if site := Evaluate([]History{h}, start, Outage{})[0]; site.State == NeverSeen {
			t.Fatalf("a site with a record is %+v", site)
		}
	})
}
