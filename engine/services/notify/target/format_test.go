package target

import (
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"cairn/engine/api"
	"cairn/engine/services/notify/outbox"
	"cairn/platform/clock"
)

func FuzzTextStaysText(f *testing.F) {
	f.Add("<!channel> <users/all> <at>a</at> @all [a](b) ```` {{{DATE(a)}} \x1b[31m\nPROBLEM \xff", uint8(1))
	f.Add(strings.Repeat("ü<", 2000), uint8(200))
	f.Add(strings.Repeat("<", 700), uint8(30))
	f.Add("", uint8(255))
	markup := map[string]*regexp.Regexp{
		formatJSON: regexp.MustCompile(`[<>]|@\w|\]\(`), formatText: regexp.MustCompile(`\x00`), formatTeams: regexp.MustCompile(`<[/\w]|\{\{|\]\(`),
		formatDiscord: regexp.MustCompile("`|<[!@\\w]|@\\w"), formatGoogleChat: regexp.MustCompile("`|<\\w"),
	}
	f.Fuzz(func(t *testing.T, text string, count uint8) {
		for name, forbidden := range markup {
			chat := mustParse(t, keyValues{"url": unused, "format": name})
			n := api.Notification{Site: text[:min(len(text), 256)], Events: slices.Repeat([]api.NotificationEvent{{Text: text[:min(len(text), 803)]}}, int(count)+1)}
			n.Events = n.Events[:chat.Fit(n)]
			body, _ := chat.encode(n)
			got := chat.format().text(n)
			if len(got) > chat.format().textBytesMax || len(body) > chat.format().bodyBytesMax || (name != formatText && !json.Valid(body)) ||
				!utf8.ValidString(got) || strings.Count(got, "\n") != len(n.Events)-1 || strings.ContainsAny(got, "\x1b\r") || forbidden.MatchString(got) {
				t.Fatalf("%s, %d events in %d bytes: %q", name, len(n.Events), len(body), got)
			}
		}
	})
}

func TestFailureInTheBody(t *testing.T) {
	const teams = "Webhook message delivery failed with error: Microsoft Teams endpoint returned HTTP error "
	for body, want := range map[string]struct {
		message outbox.Outcome
		pingOK  bool
	}{
		"": {outbox.Accepted, true}, "OK": {outbox.Accepted, true}, "Created": {outbox.Accepted, true}, "1": {outbox.Accepted, true},
		`{"ok":true,"msg":"unknown"}`: {outbox.Accepted, true}, "<html>" + strings.Repeat("not found ", 20): {outbox.Accepted, true},
		"OK (not found)\n": {outbox.Failed, false}, "OK (rate limited)": {outbox.Failed, false}, `{"ok":false,"msg":"s3cret"}`: {outbox.Failed, false},
		"Check s3cret not found": {outbox.Accepted, false}, `{"message":"topic not found"}`: {outbox.Accepted, false},
		teams + "429 with s3cret": {outbox.Throttled, false}, teams + "413": {outbox.Refused, false},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte(body)) }))
		c, chat := Client{Clock: clock.System(), Dial: new(net.Dialer).DialContext}, mustParse(t, keyValues{"url": server.URL, "ping.url": server.URL})
		message, ping := c.Send(t.Context(), chat, api.Notification{}), c.Ping(t.Context(), chat)
		if OutcomeOf(message) != want.message || (ping == nil) != want.pingOK || (ping != nil && strings.Contains(ping.Error(), "s3cret")) {
			t.Errorf("%q: the message gives %v, and the ping %v", body, message, ping)
		}
		server.Close()
	}
}

func TestUnknownCodes(t *testing.T) {
	for ignore, want := range map[string]string{
		"": "", "disk-slow, clock-wrong,": "", "disk-slwo": "(did you mean disk-slow?)", "leaderless": "(did you mean partitions-leaderless?)",
		"disk-slow,qqqq": "no finding has the code qqqq",
	} {
		if got := mustParse(t, keyValues{"url": unused, "ignore": ignore}).UnknownCodes(); !strings.HasSuffix(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: got %q, want %q", ignore, got, want)
		}
	}
}
