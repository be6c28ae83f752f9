package main

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"cairn/cmd/cairn/cli"
)

// exactly runs a command that must succeed, and compares its whole output.
func (s *testNode) exactly(t *testing.T, line, want string) {
	t.Helper()
	if r := s.do("", line); r.code != cli.ExitOK || r.out != want {
		t.Errorf("%s: exit %d\n%q\nwant\n%q\n%s", line, r.code, r.out, want, r.errs)
	}
}

// with returns the same server for a subtest.
func (s *testNode) with(t *testing.T) *testNode { return &testNode{t: t, data: s.data, at: s.at} }

func (s *testNode) client(opts ...kgo.Opt) *kgo.Client {
	s.t.Helper()
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(s.at["kafka"].String()))...)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(c.Close)
	return c
}

// begin opens a transaction with the given values.
func (s *testNode) begin(c *kgo.Client, topic string, values ...string) {
	s.t.Helper()
	err := c.BeginTransaction()
	for i := 0; i < len(values) && err == nil; i++ {
		err = c.ProduceSync(s.t.Context(), &kgo.Record{Topic: topic, Value: []byte(values[i])}).FirstErr()
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// openTerminal returns the two ends of a new pseudo-terminal.
func openTerminal(t *testing.T) (keyboard, terminal *os.File) {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skip("no pseudo-terminals:", err)
	}
	t.Cleanup(func() { keyboard.Close() })
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err == nil {
		terminal, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	if err != nil {
		t.Skip("no pseudo-terminals:", err)
	}
	t.Cleanup(func() { terminal.Close() })
	return keyboard, terminal
}

func TestRecordsAndAdministration(t *testing.T) {
	t.Parallel()
	s := serveNode(t, map[string]string{"transaction.state.log.num.partitions": "1"})
	for name, test := range map[string]func(*testing.T, *testNode){
		"keys": testKeysAndTombstones, "files": testFiles, "export": testExportAndImport, "positions": testPositions,
		"gaps": testEndsWithoutRecords, "trim": testTrimRequests, "habits": testHabits,
		"questions": testOnlyAPersonIsRequested, "ambiguous": testAmbiguousPositions, "markers": testAGroupPassesMarkers,
		"period": testConsumeAPeriod, "jq": testConsumeJQ, "CSV": testConsumeCSV,
		"settings": testSettings, "transactions": testTransactions, "znode ACLs": testZnodeACLs,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, s.with(t))
		})
	}
}

func testKeysAndTombstones(t *testing.T, s *testNode) {
	s.report([]step{
		{line: "topic create keys"},
		{line: "produce keys v -k a -H h=1=2 -H h:3 -H flag"},
		{in: "ignored\n", line: "produce keys --key a --tombstone", errs: "1 record acknowledged"},
		{in: "b\n", line: "produce keys -Z"},
		{in: "c:\nd:x\n", line: "produce keys -Z --key-separator :"},
		{in: "e:\n\n", line: "produce keys --key-separator :"},
		{in: "f\t\"\\t\"\n", line: `produce keys --key-separator \t`},
		{in: `{"id": "g"}`, line: "produce keys --input-format jsonl --key-field id"},
		{line: "produce keys v --key a --tombstone", code: cli.ExitUsage, errs: "without a value"},
		{line: "produce keys v --key a --key-separator :", code: cli.ExitUsage, errs: "--key cannot be combined with --key-separator"},
		{line: "produce keys v --header =x", code: cli.ExitUsage, errs: "want name=value"},
		{line: "produce keys --csv-decimal comma", code: cli.ExitUsage, errs: "requires --file"},
	})
	var got []string
	for _, row := range s.do("", "consume keys -e --json").rows(t) {
		got = append(got, fmt.Sprintf("%v=%v", row["key"], row["value"]))
	}
	if want := []string{"a=v", "a=<nil>", "b=<nil>", "c=<nil>", "d=x", "e=", "<nil>=", `f="\t"`, `g={"id":"g"}`}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	s.exactly(t, `consume keys -e -n 1 -f %t/%p@%o:%h{%k=%v;}\n`, "keys/0@0:h=1=2;h=3;flag=;\n")
}

func testFiles(t *testing.T, s *testNode) {
	dir := t.TempDir()
	good := writeFile(t, dir, "good.csv", "\ufeffReadings\r\n\r\nid;t\r\na;21,5\r\nb;3\r\n")
	bad := writeFile(t, dir, "bad.jsonl", strings.Repeat("{}\n", 5000)+"{\n")
	// With 70 bytes of overhead, a value of 930 bytes exactly fills a batch.
	fits, large := writeFile(t, dir, "fits.txt", strings.Repeat(strings.Repeat("x", 930)+"\n", 3)), writeFile(t, dir, "large.txt", "a\n"+strings.Repeat("x", 931))
	// More records than the client buffers, so that it fills batches when it knows the broker's version.
	many := writeFile(t, dir, "many.txt", strings.Repeat("a\nbb\ncccc\n", 20_000))
	s.report([]step{
		{line: "topic create files --config max.message.bytes=1KB"},
		{line: "topic create keyed --config cleanup.policy=compact"},
		{line: "produce files --file " + bad, code: cli.ExitFailed, errs: "bad.jsonl, line 5001: invalid JSON"},
		{line: "produce files --file " + large, code: cli.ExitFailed, errs: "line 2: the record needs 1001 bytes"},
		{line: "produce files -p 1 --file " + good, code: cli.ExitFailed, errs: "has only 1 partition"},
		{line: "produce keyed --file " + good, code: cli.ExitFailed, errs: "line 4: the record has no key"},
		{line: "produce files --key-field ID --file " + good, code: cli.ExitFailed, errs: "no such field"},
		{line: "produce files --file " + dir, code: cli.ExitFailed, errs: "is a directory"},
		{line: "produce files --dry-run --file " + good, out: []string{`{"id":"b","t":3}`}},
		{line: "produce files --key-field id --file " + good, errs: `"t" (number; decimal comma)`},
		{in: "[{\"a\": 1},\n2]", line: "produce files --file -", errs: "2 records acknowledged"},
	})
	s.exactly(t, "consume files --to-end --keys", "a\t{\"id\":\"a\",\"t\":21.5}\nb\t{\"id\":\"b\",\"t\":3}\n\t{\"a\":1}\n\t2\n")
	s.report([]step{
		{line: "produce files --file " + fits, errs: "3 records acknowledged"},
		{line: "produce files --file " + many, errs: "60000 records acknowledged"},
		{line: "produce files " + good, errs: "use --file"},
	})
}

func testExportAndImport(t *testing.T, s *testNode) {
	s.report([]step{{line: "topic create original copy piped --partitions 3 --config retention.ms=-1"}, {line: "topic create narrow"}})
	every := make([]byte, 256)
	for i := range every {
		every[i] = byte(i)
	}
	want := []*kgo.Record{
		{Partition: 0, Key: every, Value: every, Timestamp: time.UnixMilli(0)},
		{Partition: 0, Key: []byte{}, Value: nil, Timestamp: time.UnixMilli(1773475200123)},
		{Partition: 2, Key: nil, Value: []byte{}, Timestamp: time.UnixMilli(5), Headers: []kgo.RecordHeader{
			{Key: "h", Value: []byte("1")}, {Key: "h"}, {Key: "", Value: []byte{}}, {Key: "\xff", Value: every},
		}},
		{Partition: 2, Value: []byte("{\"id\": 9007199254740993}\r\n\u2028\ufffd\ufeff"), Timestamp: time.UnixMilli(4)},
	}
	if err := s.client(kgo.DefaultProduceTopic("original"), kgo.RecordPartitioner(kgo.ManualPartitioner())).ProduceSync(t.Context(), want...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	export := s.do("", "consume original --to-end --json").out
	file := writeFile(t, t.TempDir(), "export.jsonl", export)
	s.report([]step{
		{line: "produce copy --file " + file, errs: "reading exported records"},
		{in: export, line: "produce piped --input-format records"},
		{line: "produce narrow --file " + file, code: cli.ExitFailed, errs: "cairn topic alter narrow --partitions 3"},
		{line: "produce missing --file " + file, code: cli.ExitFailed, errs: "cairn topic create missing --partitions 3"},
		{line: "produce narrow --repartition --file " + file, errs: "4 records acknowledged"},
	})
	for _, topic := range []string{"copy", "piped"} {
		var got []*kgo.Record
		for c := s.client(kgo.ConsumeTopics(topic)); len(got) < len(want); {
			got = append(got, c.PollFetches(t.Context()).Records()...)
		}
		slices.SortStableFunc(got, func(a, b *kgo.Record) int { return int(a.Partition - b.Partition) })
		content := func(r *kgo.Record) []any {
			return []any{r.Partition, r.Key, r.Value, append([]kgo.RecordHeader{}, r.Headers...), r.Timestamp.UnixMilli()}
		}
		for i := range want {
			if !reflect.DeepEqual(content(got[i]), content(want[i])) {
				t.Errorf("%s: got %#v, want %#v", topic, content(got[i]), content(want[i]))
			}
		}
	}
}

func testPositions(t *testing.T, s *testNode) {
	var export string
	for i, value := range []string{"a", "b", "c", "d", "x", "y"} { // one per day, from 1 March 2001
		export += fmt.Sprintf(`{"partition":%d,"timestamp":%d,"value":%q}`+"\n", i/4, time.Date(2001, 3, 1+i%4, 0, 0, 0, 0, time.UTC).UnixMilli(), value)
	}
	s.report([]step{
		{line: "topic create days --partitions 3 --config retention.ms=-1"},
		{in: export, line: "produce days --input-format records"},
		{line: "consume days -p 3", code: cli.ExitFailed, errs: "partition 3 does not exist"},
		{line: "consume nowhere -e", code: cli.ExitFailed, errs: "does not exist"},
		{line: "consume days --last 1 --group g", code: cli.ExitUsage, errs: "cannot be combined"},
		{line: "consume days --last 0", code: cli.ExitUsage, errs: "want 1 or more"},
		{line: "consume days --format %q", code: cli.ExitUsage, errs: "--format"},
		{line: "group reset by-time --topic days --to 2001-03-03T00:00:00Z", out: []string{"days 0 2 by-time days 1 2 by-time days 2 0"}},
		{line: "group reset by-time --topic days --to earliest --dry-run", out: []string{"days 0 0"}},
		{line: "group reset by-time --topic days --to 1 -p 1", out: []string{"days 1 1"}},
		{line: "consume days -g by-time -e -f %v,", out: []string{"c,d,", "y,"}},
		{line: "consume days -g new --from 2001-03-04T00:00:00Z -e", out: []string{"d"}},
	})
	for flags, want := range map[string]string{
		"-e": "abcdxy", "-e -n 5": "abcdx", "-e -p 1,2": "xy", "-e --from 1": "bcdy", "-e --from 4": "", "-e --from end": "", "-e --from 1h": "",
		"-e --from 2001-03-02T12:00:00Z": "cd", "--last 1": "dy", "--last 3": "bcdxy", "--last 9223372036854775807": "abcdxy",
		"--last 2 --follow -p 0 -n 2": "cd", "--from 1 -p 0 -n 2": "bc", "--from 2001-03-04T00:00:00Z -n 1": "d", "-g by-time -e": "",
	} {
		s.exactly(t, "consume days -f %v "+flags, want)
	}
}

// The last offsets of a partition may be markers and aborted records, which a consumer never sees.
func testEndsWithoutRecords(t *testing.T, s *testNode) {
	s.report([]step{{line: "topic create gaps"}})
	first, second := s.client(kgo.TransactionalID("gaps-1")), s.client(kgo.TransactionalID("gaps-2"))
	end := func(how kgo.TransactionEndTry) {
		if err := first.EndTransaction(t.Context(), how); err != nil {
			t.Fatal(err)
		}
	}
	s.begin(first, "gaps", "a", "b", "c")
	end(kgo.TryCommit)
	s.begin(first, "gaps", "X", "Y")
	s.begin(second, "gaps", "open")
	end(kgo.TryAbort)
	s.begin(first, "gaps", "Z") // succeeds only after the abort marker has been written
	end(kgo.TryAbort)
	s.exactly(t, "consume gaps -f %v -e --uncommitted", "abcXYopenZ")
	if err := second.EndTransaction(t.Context(), kgo.TryAbort); err != nil {
		t.Fatal(err)
	}
	for flags, want := range map[string]string{"-e": "abc", "-e --committed": "abc", "--last 2": "bc", "-e -g gaps": "abc", "--from start --idle 100ms": "abc"} {
		s.exactly(t, "consume gaps -f %v "+flags, want)
	}
}

func testTrimRequests(t *testing.T, s *testNode) {
	s.report([]step{{line: "topic create trimmed"}, {line: "produce trimmed a b c"}})
	s.report([]step{
		{line: "topic trim trimmed", code: cli.ExitFailed, errs: "up to 3 records\ncairn: nothing was changed: a script needs --yes"},
		{line: "topic trim trimmed --before 1", out: []string{"trimmed-0 now starts at offset 1."}, errs: ": 1 record\n"},
	})
	s.exactly(t, "consume trimmed -e", "b\nc\n")
	s.exactly(t, "consume trimmed -e --from 1", "b\nc\n")
	s.report([]step{
		{line: "consume trimmed -e --from 0", code: cli.ExitFailed, out: []string{"b c"}, errs: "offsets 0 to 0 of trimmed-0 were deleted"},
		{line: "consume trimmed --from 0 -n 1", out: []string{"b"}, errs: "offsets 0 to 0 of trimmed-0 were deleted"},
		{line: "consume trimmed -e --from 4", code: cli.ExitFailed, errs: "offset 4 is beyond the end"},
		{line: "consume trimmed --from 4", code: cli.ExitFailed, errs: "offset 4 is beyond the end"},
	})
	s.report([]step{{line: "topic trim trimmed --yes", out: []string{"starts at offset 3"}}})

	s.report([]step{{line: "produce trimmed e"}})
	var out strings.Builder
	warnings := onWrite(sync.OnceFunc(func() { s.report([]step{{line: "produce trimmed late"}}) }))
	if code := run([]string{"topic", "trim", "trimmed", "--before", "-1", "-b", s.at["kafka"].String()}, strings.NewReader(""), &out, warnings); code != cli.ExitOK {
		t.Errorf("with a record after the warning: exit %d, %s", code, &out)
	}
	s.exactly(t, "consume trimmed -e", "late\n")
}

// onWrite is a writer that calls itself, and discards the text.
type onWrite func()

func (f onWrite) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

func testHabits(t *testing.T, s *testNode) {
	s.report([]step{
		{line: "topics create habits --replication-factor 1 --config retention.ms=7d --config retention.bytes=100MB --config segment.ms=3600000"},
		{line: "topic describe habits", out: []string{"retention.bytes 100000000", "retention.ms 604800000", "segment.ms 3600000"}},
		{line: "produce habits a"},
		{line: "consume habits --from earliest --max-messages 1", out: []string{"a"}},
		{line: "consume habits --from-beginning -n 1 --format json", out: []string{`"value":"a"`}},
		{line: "group rm --idle 7d --dry-run", out: []string{"No group has been idle"}},
		{line: "quota set --client-id habits producer_byte_rate=100KB"},
		{line: "quota ls", out: []string{"100000"}},
	})
	for _, flag := range []string{"-b", "--bootstrap-server", "--brokers"} {
		if r := cairn("", "topic", "ls", flag, s.at["kafka"].String()); !strings.Contains(r.out, "habits") {
			t.Errorf("%+v", r)
		}
	}
}
