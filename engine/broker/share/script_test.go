package share

import (
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/platform/scripttest"
)

// TestScripts starts with Kafka's default settings. Ranges of offsets include their last.
func TestScripts(t *testing.T) {
	scripttest.Run(t, func(t *testing.T, out io.Writer) func(scripttest.Command) {
		return (&script{t: t, out: out}).run
	})
}

type script struct {
	t   *testing.T
	out io.Writer
	w   *Window
	log []Batch
	now time.Duration
	// stored is what a leader has written. It writes only when the version changes.
	stored  State
	version uint64
}

func (s *script) run(c scripttest.Command) {
	switch c.Name {
	case "log": // a new share-partition with these batches
		s.start(c)
	case "fetch":
		s.fetch(c)
	case "ack":
		s.acknowledge(c)
	case "wait":
		s.now += c.Duration(c.Word(0))
		if at := s.w.Deadline(); at != 0 && at <= s.now {
			s.w.Expire(s.now)
		}
	case "close":
		s.w.Release(c.Word(0))
	case "failover":
		s.load(s.w.Rules)
	case "delete-before":
		start := c.Number(c.Word(0))
		s.log = slices.DeleteFunc(s.log, func(b Batch) bool { return b.End <= start })
		s.w.Trim(start)
	case "dead":
		for _, d := range s.w.Dead() {
			fmt.Fprintf(s.out, "%s delivery %d rejected=%t\n", span(d.First, d.Last), d.Count, d.Rejected)
		}
	case "archive":
		s.w.Archive(s.w.Dead(), !c.Has("unwritten"))
	case "progress":
		start, _ := s.stored.Start()
		fmt.Fprintf(s.out, "start %d lag %d\n", start, s.stored.Lag(s.log[0].First, s.log[len(s.log)-1].End))
	case "counts":
		s.printCounts()
	default:
		c.Unknown()
	}
	if s.w.Version() != s.version {
		s.stored, s.version = s.w.State(), s.w.Version()
	}
}

func (s *script) start(c scripttest.Command) {
	s.log, s.now, s.stored = nil, time.Second, StartAt(c.Int("start", 0))
	for _, word := range c.Words() {
		first, last, kind := parseRange(c, word)
		s.log = append(s.log, Batch{First: first, End: last + 1, Hidden: kind == "aborted"})
	}
	s.load(Rules{
		Lock: 30 * time.Second, DeliveriesMax: int(c.Int("deliveries", 5)), LocksMax: int(c.Int("locks", 2000)),
		Renew: c.Text("renew") != "false", DeadLetters: c.Text("dead-letters") == "true",
	})
}

func (s *script) load(rules Rules) {
	w, err := Restore(s.stored)
	if err != nil {
		s.t.Fatal(err)
	}
	w.Rules = rules
	s.w, s.version = w, w.Version()
}

func (s *script) fetch(c scripttest.Command) {
	d := Demand{Member: c.Word(0), RecordsMax: c.Int("max", 500), Exact: c.Has("exact"), BatchSize: c.Int("batch-size", 500)}
	var merged []Range
	for _, r := range fetch(s.w, s.now, d, s.log...) {
		if n := len(merged) - 1; n >= 0 && merged[n].Last+1 == r.First && merged[n].Count == r.Count {
			merged[n].Last = r.Last
		} else {
			merged = append(merged, r)
		}
	}
	for _, r := range merged {
		fmt.Fprintf(s.out, "%s: %s delivery %d\n", d.Member, span(r.First, r.Last), r.Count)
	}
	if merged == nil {
		fmt.Fprintf(s.out, "%s: nothing\n", d.Member)
	}
}

// acknowledge prints only a refusal. The types have their numbers in the protocol.
func (s *script) acknowledge(c scripttest.Command) {
	var all []Acknowledgement
	for _, word := range c.Words()[1:] {
		first, last, types := parseRange(c, word)
		a := Acknowledgement{First: first, Last: last}
		for name := range strings.SplitSeq(types, ",") {
			a.Types = append(a.Types, int8(slices.Index([]string{"gap", "accept", "release", "reject", "renew"}, name)))
		}
		all = append(all, a)
	}
	if !WellFormed(all, c.Text("is-renew") != "false") {
		fmt.Fprintln(s.out, "malformed")
		return
	}
	if c.Text("attempted") == "false" {
		MarkUnattempted(all)
	}
	if err, _ := s.w.Acknowledge(s.now, c.Word(0), all); err != nil {
		fmt.Fprintln(s.out, err.Message)
	}
}

func (s *script) printCounts() {
	var shown []string
	for field, n := range reflect.ValueOf(s.w.Counts).Fields() {
		if n.Int() != 0 {
			shown = append(shown, fmt.Sprint(strings.ToLower(field.Name), "=", n.Int()))
		}
	}
	fmt.Fprintln(s.out, strings.Join(shown, " "))
}

// parseRange parses FIRST[-LAST][:SUFFIX].
func parseRange(c scripttest.Command, word string) (first, last int64, suffix string) {
	word, suffix, _ = strings.Cut(word, ":")
	bounds := strings.Split(word, "-")
	return c.Number(bounds[0]), c.Number(bounds[len(bounds)-1]), suffix
}

func span(first, last int64) string {
	if first == last {
		return fmt.Sprint(first)
	}
	return fmt.Sprint(first, "-", last)
}
