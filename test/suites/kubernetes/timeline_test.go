//go:build kubernetes

package kubernetes

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// slowCall is the duration from which a successful connection attempt or request is an event.
const slowCall = 500 * time.Millisecond

// event is something that may explain a stall. A report merges the events that have the same kind.
type event struct {
	at           time.Time
	kind, detail string
}

// timeline collects events. It is also the logger and a hook of a Kafka client.
type timeline struct {
	mu     sync.Mutex
	events []event
}

func (tl *timeline) add(kind, detail string) { tl.insert(event{time.Now(), kind, detail}) }

func (tl *timeline) insert(events ...event) {
	tl.mu.Lock()
	defer tl.mu.Unlock()
	tl.events = append(tl.events, events...)
}

func (tl *timeline) all() []event {
	tl.mu.Lock()
	defer tl.mu.Unlock()
	return slices.Clone(tl.events)
}

func (*timeline) Level() kgo.LogLevel { return kgo.LogLevelInfo }

func (tl *timeline) Log(_ kgo.LogLevel, message string, pairs ...any) {
	kind, detail := "client: "+message, ""
	for i := 0; i+1 < len(pairs); i += 2 {
		switch text := fmt.Sprintf(" %v=%v", pairs[i], pairs[i+1]); pairs[i] {
		case "broker":
			kind += text
		case "addr", "partition", "err", "why":
			detail += text
		}
	}
	tl.add(kind, strings.TrimSpace(detail))
}

func (tl *timeline) OnBrokerConnect(b kgo.BrokerMetadata, took time.Duration, c net.Conn, err error) {
	if err == nil { // the client logs the failures
		tl.add("client: connected to "+b.Host, fmt.Sprint("at ", c.RemoteAddr(), " in ", took.Round(time.Millisecond)))
	}
}

func (tl *timeline) OnBrokerE2E(b kgo.BrokerMetadata, key int16, call kgo.BrokerE2E) {
	if took := call.DurationE2E(); took >= slowCall || call.Err() != nil {
		tl.add(fmt.Sprintf("client: %s request to %s", kmsg.NameForKey(key), b.Host), fmt.Sprint("took ", took.Round(time.Millisecond), ", error ", call.Err()))
	}
}

// parseLogs returns the events in the logs of nodes. Each line begins with the name of its pod.
func parseLogs(text string) (events []event) {
	line := regexp.MustCompile(`(?m)^\S*?(cairn-\d+)\S* time=(\S+) level=\S+ msg="([^"]*)" ?(.*)$`)
	for _, m := range line.FindAllStringSubmatch(text, -1) {
		if at, err := time.Parse(time.RFC3339, m[2]); err == nil {
			events = append(events, event{at, m[1] + ": " + m[3], m[4]})
		}
	}
	return events
}

// report lists the events from shortly before a stall to its end, in seconds since its beginning. Of
// several events of one kind, it shows the first and the last.
func report(events []event, began, ended time.Time) string {
	events = slices.DeleteFunc(slices.Clone(events), func(e event) bool { return e.at.Before(began.Add(-2*time.Second)) || e.at.After(ended) })
	slices.SortStableFunc(events, func(a, b event) int { return a.at.Compare(b.at) })
	total, seen := map[string]int{}, map[string]int{}
	for _, e := range events {
		total[e.kind]++
	}
	var out strings.Builder
	for _, e := range events {
		seen[e.kind]++
		if n := seen[e.kind]; n == 1 || n == total[e.kind] {
			fmt.Fprintf(&out, "%+6.1f %.200s", e.at.Sub(began).Seconds(), strings.TrimSpace(e.kind+" "+e.detail))
			if total[e.kind] > 2 {
				fmt.Fprintf(&out, " (%d of %d)", n, total[e.kind])
			}
			out.WriteByte('\n')
		}
	}
	return out.String()
}

func TestReport(t *testing.T) {
	events := parseLogs(`[pod/cairn-1/cairn] time=2026-01-01T10:00:09.000Z level=INFO msg="elected" term=3
[pod/cairn-1/cairn] time=2026-01-01T10:00:01.000Z level=INFO msg="too early"
[pod/cairn-1/cairn] a banner
[pod/cairn-1/cairn] time=2026-01-01T10:00:11.000Z level=INFO msg="elected" term=4
cairn-0 time=2026-01-01T10:00:11.500Z level=WARN msg="slow disk"
[pod/cairn-1/cairn] time=2026-01-01T10:00:12.000Z level=INFO msg="elected" term=5
[pod/cairn-1/cairn] time=2026-01-01T10:00:16.000Z level=INFO msg="too late"
`)
	began := time.Date(2026, 1, 1, 10, 0, 10, 0, time.UTC)
	const want = "  -1.0 cairn-1: elected term=3 (1 of 3)\n  +1.5 cairn-0: slow disk\n  +2.0 cairn-1: elected term=5 (3 of 3)\n"
	if got := report(events, began, began.Add(5*time.Second)); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
