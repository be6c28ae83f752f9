package outbox

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cairn/engine/control/doctor"
	"cairn/engine/services/notify/alert"
)

// The text of an event says what the target objects to.
const badText, badEvent = "text", "event"

func entry(i int, text string) (e alert.Entry) {
	e.Code, e.Subject, e.Text = doctor.Code(fmt.Sprint("code-", i%3)), fmt.Sprint(i), text
	return e
}

func TestNoEventBlocksAnother(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var due []alert.Entry
		for i, text := range rapid.SliceOfN(rapid.SampledFrom([]string{"", "", "", "", "", "", badText, badEvent}), 1, 40).Draw(t, "texts") {
			due = append(due, entry(i, text))
		}
		due = append(due, entry(len(due), ""))
		countMax, outage := rapid.IntRange(1, 40).Draw(t, "limit"), rapid.IntRange(0, 30).Draw(t, "outage")
		objection := rapid.SampledFrom([]Outcome{Refused, Failed}).Draw(t, "objection")
		var o Outbox
		o.Load(due)
		received := map[string]int{}
		for request := range outage + 12*len(due) {
			m, outcome := o.Next(time.Duration(request)), Accepted
			if len(m.Events) == 0 {
				continue
			}
			objects := func(e alert.Entry) bool { return e.Text == badEvent || (e.Text == badText && !m.Short) }
			switch {
			case request < outage:
				outcome = Failed
			case len(m.Events) > countMax || slices.ContainsFunc(m.Events, objects):
				outcome = objection
			case m.Short && m.Events[0].Text == "":
				t.Fatalf("a good event has lost its text: %+v", m)
			default:
				for _, e := range m.Events {
					received[e.Subject]++
				}
			}
			o.Record(m, outcome, time.Duration(request+16))
		}
		_, rejected := o.Counts()
		for _, e := range due {
			if lost := e.Text == badEvent; lost != slices.Contains(rejected, e) || lost != (received[e.Subject] == 0) || received[e.Subject] > 1 {
				t.Fatalf("%+v has arrived %d times, and %d events are rejected", e, received[e.Subject], len(rejected))
			}
		}
		o.Load(append(rejected, entry(99, "")))
		if m := o.Next(time.Hour); !m.Short && (len(m.Events) != 1 || m.Events[0].Subject != "99") {
			t.Fatalf("a new event waits for %+v", m)
		}
	})
}

func TestBriefOutageRepeatsTheSameMessage(t *testing.T) {
	var o Outbox
	o.Load([]alert.Entry{entry(1, ""), entry(2, "")})
	for _, outcome := range []Outcome{Failed, Throttled, Throttled, Failed, Accepted} {
		m := o.Next(0)
		if len(m.Events) != 2 {
			t.Fatalf("the message has %d events", len(m.Events))
		}
		o.Record(m, outcome, 0)
	}
}
