package resolved

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"cairn/engine/control/doctor"
	"cairn/platform/clock"
	"cairn/platform/vfs"
)

func minute(n int) time.Time { return time.Unix(1e9, 0).Add(time.Duration(n) * time.Minute) }

// diagnosis shows a problem for each code. ? stands for a lost quorum, and s is a service's finding.
func diagnosis(node int32, codes string) (*doctor.Facts, []doctor.Finding) {
	f := &doctor.Facts{Node: node, Connectors: []doctor.Finding{{Code: "s"}}}
	if !strings.Contains(codes, "?") {
		f.Cluster.Leader = 1
	}
	findings := []doctor.Finding{{Grade: doctor.Note, Code: "note"}}
	for code := range strings.FieldsSeq(strings.ReplaceAll(codes, "?", "")) {
		findings = append(findings, doctor.Finding{Grade: doctor.Bad, Code: doctor.Code(code)})
	}
	return f, findings
}

// logOf reads steps such as "5:a b", which have a minute and the codes. The node starts at minute 0.
func logOf(l Log, node int32, script string) Log {
	for step := range strings.SplitSeq(script, ",") {
		var at int
		number, codes, _ := strings.Cut(step, ":")
		fmt.Sscan(number, &at)
		f, findings := diagnosis(node, codes)
		l.Observe(f, findings, minute(at), time.Duration(at)*time.Minute)
	}
	return l
}

func describe(problems []Problem) string {
	var words []string
	for _, p := range problems {
		at := func(ms int64) float64 { return time.UnixMilli(ms).Sub(minute(0)).Minutes() }
		words = append(words, fmt.Sprintf("%s@%d %v-%v", p.Code, p.Node, at(p.Since), at(p.Resolved)))
	}
	return strings.Join(words, ", ")
}

func TestResolvedProblems(t *testing.T) {
	restarted := func() Log {
		return Log{{Code: "a", Node: 1, Since: minute(-5).UnixMilli()}, {Code: "s", Node: 1, Since: minute(-5).UnixMilli(), OfService: true}}
	}
	for name, c := range map[string]struct {
		logs []Log
		want string
	}{
		"healthy":                {[]Log{logOf(nil, 1, "0:,1:")}, ""},
		"newest first":           {[]Log{logOf(nil, 1, "0:a b c,1:b c,2:c")}, "b@1 0-2, a@1 0-1"},
		"flapping":               {[]Log{logOf(nil, 1, "0:a,1:,5:a,6:,30:a,31:")}, "a@1 30-31, a@1 0-6"},
		"no proof":               {[]Log{logOf(nil, 1, "0:a,1:?,2:?,3:")}, "a@1 0-3"},
		"a node starts":          {[]Log{logOf(nil, 1, "0:?a,1:")}, ""},
		"it does not join":       {[]Log{logOf(nil, 1, "0:?a,1:?a,2:")}, "a@1 1-2"},
		"expired":                {[]Log{logOf(nil, 1, "-20000:a,-10000:,0:")}, ""},
		"on two nodes":           {[]Log{logOf(nil, 1, "1:a,4:"), logOf(nil, 2, "0:a,3:")}, "a@2 0-4"},
		"moved to another node":  {[]Log{logOf(nil, 1, "0:a,1:"), logOf(nil, 2, "2:a")}, ""},
		"a service notices late": {[]Log{logOf(restarted(), 1, "1:,19:")}, "a@1 -5-1"},
		"or not at all":          {[]Log{logOf(restarted(), 1, "1:,20:")}, "s@1 -5-20, a@1 -5-1"},
	} {
		if got := describe(Combine(c.logs, minute(100))); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestLogIsBoundedAndListsNothingThatIsShown(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var l Log
		for step := range 4 {
			var codes []string
			first := rapid.IntRange(0, 600).Draw(t, "first")
			for i := range rapid.IntRange(0, 300).Draw(t, "count") {
				codes = append(codes, fmt.Sprint(first+i))
			}
			l = logOf(l, 1, fmt.Sprint(step, ":", strings.Join(codes, " ")))
			listed := Combine([]Log{l}, minute(step))
			if len(l) > 2*CountMax || len(listed) > CountMax || slices.ContainsFunc(listed, func(p Problem) bool { return slices.Contains(codes, string(p.Code)) }) {
				t.Fatalf("%d entries, and listed %s", len(l), describe(listed))
			}
		}
	})
}

func TestRecorderWritesOnlyChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		var codes atomic.Value
		var r *Recorder
		deps := Deps{Clock: clock.System(), FS: vfs.OS(), Log: slog.New(slog.DiscardHandler), Refresh: func(context.Context, time.Duration) {
			r.Observe(diagnosis(1, codes.Load().(string)))
		}}
		r = Open(dir, deps)
		r.Start()
		for i, step := range []struct {
			codes   string
			minutes int
			writes  bool
		}{{"", 60, false}, {"a", 1, true}, {"", 5, false}, {"", 5, true}, {"", 60, false}, {"b", 1, true}, {"b", 60, false}} {
			codes.Store(step.codes)
			time.Sleep(time.Duration(step.minutes) * time.Minute)
			synctest.Wait()
			if wrote := os.Remove(filepath.Join(dir, fileName)) == nil; wrote != step.writes {
				t.Errorf("step %d: wrote = %v", i, wrote)
			}
		}
		r.Observe(diagnosis(1, ""))
		r.Close()
		if got := Combine([]Log{Open(dir, deps).Log()}, time.Now()); len(got) != 2 || got[0].Code != "b" {
			t.Errorf("after a restart: %+v", got)
		}
	})
}
