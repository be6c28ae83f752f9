package harness

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// Event is a change of a finding, as a notification has it.
type Event struct {
	State, Code, Subject, Text string
	Missed                     bool
}

// Inbox is a webhook for notifications in JSON, and for pings.
type Inbox struct {
	URL string
	// Down makes messages fail with 503.
	Down  atomic.Bool
	Pings atomic.Int32

	mu     sync.Mutex // protects events
	events []Event
}

// NewInbox serves an inbox until the test ends.
func NewInbox(t testing.TB) *Inbox {
	in := new(Inbox)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var message struct{ Events []Event }
		switch {
		case r.Method == http.MethodGet:
			in.Pings.Add(1)
		case in.Down.Load():
			w.WriteHeader(http.StatusServiceUnavailable)
		case json.NewDecoder(r.Body).Decode(&message) != nil:
			w.WriteHeader(http.StatusBadRequest)
		default:
			in.mu.Lock()
			defer in.mu.Unlock()
			in.events = append(in.events, message.Events...)
		}
	}))
	t.Cleanup(server.Close)
	in.URL = server.URL + "/hook"
	return in
}

// Events returns the events in the order of their arrival.
func (in *Inbox) Events() []Event {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.Clone(in.events)
}

// Clear forgets all events.
func (in *Inbox) Clear() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.events = nil
}

// Has returns an error unless a finding's latest event has the state. The subject may be a prefix.
func (in *Inbox) Has(state, code, subject string) error {
	all := in.Events()
	for _, e := range slices.Backward(all) {
		if e.Code == code && strings.HasPrefix(e.Subject, subject) && e.State != "worsened" {
			return Expect(e.State == state, "the latest event is %v", e)
		}
	}
	return fmt.Errorf("%s of %s is not among the events %v", code, subject, all)
}

// Repeats returns an error if a finding has had the same event twice in a row.
func (in *Inbox) Repeats() error {
	latest := map[[2]string]string{}
	for _, e := range in.Events() {
		key := [2]string{e.Code, e.Subject}
		if latest[key] == e.State && !e.Missed {
			return fmt.Errorf("the event %v was repeated", e)
		}
		latest[key] = e.State
	}
	return nil
}
