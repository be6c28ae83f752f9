package notify

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode/utf16"

	v1 "cairn/engine/api"
	"cairn/engine/control/doctor"
	"cairn/engine/services/notify/alert"
	"cairn/engine/services/notify/outbox"
	"cairn/engine/services/notify/target"
	"cairn/platform/clock"
)

// chat is a mock of a service, with the limits that docs/operate/notifications.md cites.
type chat struct {
	format string
	// read returns the text that people see, or "" for a body that the service refuses.
	read  func(r *http.Request, body []byte) string
	rates []outbox.Rate
	// foreign means that the format is not made for the service, so that cairn must find the
	// limits.
	foreign bool
}

func characters(text string) int { return len(utf16.Encode([]rune(text))) }

func strictly(body []byte, into any) bool {
	decoder := json.NewDecoder(strings.NewReader(string(body)))
	decoder.DisallowUnknownFields()
	return decoder.Decode(into) == nil
}

func textIf(ok bool, text string) string {
	if !ok {
		return ""
	}
	return text
}

func slackStyle(charactersMax int) func(*http.Request, []byte) string {
	return func(_ *http.Request, body []byte) string {
		var m struct{ Text string }
		ok := json.Unmarshal(body, &m) == nil && characters(m.Text) <= charactersMax
		return textIf(ok, m.Text)
	}
}

func readNtfy(_ *http.Request, body []byte) string { return textIf(len(body) < 4096, string(body)) }

func readDiscord(r *http.Request, body []byte) string {
	var m struct {
		Content  string
		Mentions struct{ Parse []string } `json:"allowed_mentions"`
	}
	ok := strictly(body, &m) && characters(m.Content) <= 2000 && m.Mentions.Parse != nil && len(m.Mentions.Parse) == 0
	return textIf(ok && r.URL.RawQuery == "key=1&wait=true", m.Content)
}

func readGoogleChat(_ *http.Request, body []byte) string {
	var m struct{ Text string }
	ok := strictly(body, &m) && characters(m.Text) <= 4096 && len(body) <= 32_000
	return textIf(ok, m.Text)
}

func readTeams(_ *http.Request, body []byte) (text string) {
	var m struct {
		Type        string
		Attachments []struct {
			ContentType string
			Content     struct {
				Type string
				Body []struct{ Inlines []struct{ Type, Text string } }
			}
		}
	}
	if json.Unmarshal(body, &m) != nil || m.Type != "message" || len(m.Attachments) != 1 || 2*characters(string(body)) > 28_000 {
		return ""
	}
	card := m.Attachments[0]
	for _, block := range card.Content.Body {
		text += textIf(block.Inlines[0].Type == "TextRun", block.Inlines[0].Text) + "\n"
	}
	return textIf(card.ContentType == "application/vnd.microsoft.card.adaptive" && card.Content.Type == "AdaptiveCard", text)
}

// rig is one node with the default delay and a target, in virtual time.
type rig struct {
	t       *testing.T
	sender  *sender
	tracker alert.Tracker
	book    alert.Book

	mu             sync.Mutex // protects the fields below
	now            time.Duration
	requests       []time.Duration
	failed         int
	lastShown      time.Duration
	shown          map[string]int
	throttledUntil time.Duration
}

var shownEvent = regexp.MustCompile(`(PROBLEM|RESOLVED) [\w-]+ \(door/\d+\)`)

func newRig(t *testing.T, c chat) *rig {
	r := &rig{t: t, now: time.Hour, shown: map[string]int{}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) { r.serve(c, w, q) }))
	t.Cleanup(server.Close)
	parsed, err := target.Parse("chat", map[string]string{"url": server.URL + "?key=1", "format": c.format})
	if err != nil {
		t.Fatal(err)
	}
	r.sender = &sender{
		target: parsed, client: target.Client{Clock: clock.System(), Dial: new(net.Dialer).DialContext}, log: slog.New(slog.DiscardHandler), pace: outbox.Pace{Rate: parsed.Rate()},
		blank: func() v1.Notification { return v1.Notification{Site: "Werk Süd"} },
		now:   func() time.Duration { return r.advance(0) },
		sleep: func(_ context.Context, d time.Duration) bool { return r.advance(d) > 0 },
	}
	return r
}

func (r *rig) advance(d time.Duration) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.now += d
	return r.now
}

func (r *rig) serve(c chat, w http.ResponseWriter, q *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.now < r.throttledUntil {
		r.t.Errorf("a request ignores Retry-After")
	}
	r.requests = append(r.requests, r.now)
	for _, rate := range c.rates {
		if i := len(r.requests) - 1 - rate.Requests; i >= 0 && r.now-r.requests[i] < rate.Period {
			r.failed, r.throttledUntil = r.failed+1, r.now+40*time.Second
			w.Header().Set("Retry-After", "40")
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
	}
	body, _ := io.ReadAll(q.Body)
	text := c.read(q, body)
	if text == "" {
		r.failed++
		w.WriteHeader(http.StatusBadRequest)
	}
	for _, event := range shownEvent.FindAllString(text, -1) {
		r.shown[event], r.lastShown = r.shown[event]+1, r.now
	}
}

// run shows the findings for a time, and returns how long the last new event has taken to arrive.
func (r *rig) run(d time.Duration, findings []doctor.Finding) time.Duration {
	const interval = 15 * time.Second
	facts := &doctor.Facts{Node: 1}
	facts.Cluster.Leader = 1
	observation := alert.Observe(facts, findings).Filtered(r.sender.target.Wants)
	observation.Uptime = time.Hour
	start := r.advance(0)
	for now := start; now < start+d; now = r.advance(max(now+interval-r.advance(0), 0)) {
		round := &alert.Round{Now: now, Wall: time.Unix(0, 0).Add(now), Delay: time.Minute, Self: 1, Members: []int32{1}, Observations: []alert.Observation{observation}}
		r.book = r.book.Merged(r.tracker.Step(round, r.book))
		r.book = r.book.Merged(alert.Delivered(r.sender.send(r.t.Context(), r.tracker.Due(round, r.book), interval)))
	}
	return r.lastShown - start
}

func (r *rig) wantShownOnce(label string, findings []doctor.Finding) {
	r.t.Helper()
	for _, f := range findings {
		if event := fmt.Sprintf("%s %s (%s)", label, f.Code, f.Subject); r.shown[event] != 1 {
			r.t.Fatalf("%s was shown %d times", event, r.shown[event])
		}
	}
}

func listeners(count int) (findings []doctor.Finding) {
	for i := range count {
		findings = append(findings, doctor.Finding{
			Grade: doctor.Bad, Code: "door-open", Subject: fmt.Sprint("door/", i), Text: strings.Repeat("close <it> @once, Jürgen. ", 1+i%10),
		})
	}
	return findings
}

func TestFiveHundredFindingsReachEachService(t *testing.T) {
	const second, minute = time.Second, time.Minute
	rate := func(requests int, period time.Duration) outbox.Rate {
		return outbox.Rate{Requests: requests, Period: period}
	}
	discord := []outbox.Rate{rate(5, 2*second), rate(30, minute)}
	for name, c := range map[string]chat{
		"Slack":                    {"json", slackStyle(4000), []outbox.Rate{rate(1, second)}, false},
		"ntfy":                     {"text", readNtfy, []outbox.Rate{rate(60, 250*second)}, false},
		"Discord":                  {"discord", readDiscord, discord, false},
		"Google Chat":              {"google-chat", readGoogleChat, []outbox.Rate{rate(1, second)}, false},
		"Teams":                    {"teams", readTeams, []outbox.Rate{rate(4, second), rate(25, 5*minute)}, false},
		"Discord's Slack endpoint": {"json", slackStyle(2000), discord, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, findings := newRig(t, c), listeners(500)
			r.run(time.Hour, []doctor.Finding{{Grade: doctor.Fine, Code: "passed"}, {Grade: doctor.Note, Code: "remark"}})
			if len(r.requests) > 0 {
				t.Fatal("a healthy site has sent a message")
			}
			took := r.run(7*minute, findings)
			r.wantShownOnce("PROBLEM", findings)
			t.Logf("%d requests, of which %d have failed; the last event came after %v", len(r.requests), r.failed, took)
			r.run(9*minute, nil)
			r.wantShownOnce("RESOLVED", findings)
			if (r.failed > 0) != c.foreign || len(r.book.Unsent()) > 0 {
				t.Errorf("%d requests have failed, and %d events are unsent", r.failed, len(r.book.Unsent()))
			}
		})
	}
}

func TestRefusedEventBlocksNoOther(t *testing.T) {
	filter := true
	r := newRig(t, chat{format: "json", read: func(q *http.Request, body []byte) string {
		return textIf(!filter || !strings.Contains(string(body), "forbidden"), slackStyle(4000)(q, body))
	}})
	findings := listeners(40)
	findings[0].Code, findings[7].Text = "a-forbidden-code", "a forbidden text"
	r.run(2*time.Minute, findings[:39])
	r.wantShownOnce("PROBLEM", findings[1:39])
	before := len(r.requests)
	r.run(time.Hour, findings[:39])
	if rejected := r.sender.rejection.Load(); rejected == nil || len(rejected.events) != 1 || len(r.book.Unsent()) != 1 ||
		r.sender.attempts.status().lasting() || r.sender.busy.Load() || len(r.requests)-before > 32 {
		t.Fatalf("rejected %+v with %d retries, and the status %+v", rejected, len(r.requests)-before, r.sender.attempts.status())
	}
	r.run(90*time.Second, findings)
	r.wantShownOnce("PROBLEM", findings[1:])
	filter = false
	r.run(5*time.Minute, findings)
	r.wantShownOnce("PROBLEM", findings)
	if r.sender.rejection.Load() != nil {
		t.Error("the rejection remains")
	}
}

func TestTargetThatRefusesEverythingIsNotFlooded(t *testing.T) {
	r := newRig(t, chat{format: "json", read: func(*http.Request, []byte) string { return "" }})
	r.run(time.Hour, listeners(50))
	if len(r.requests) > 4*60+burstFailuresMax || !r.sender.attempts.status().lasting() || len(r.book.Unsent()) != 50 {
		t.Fatalf("%d requests, and the status %+v", len(r.requests), r.sender.attempts.status())
	}
}
