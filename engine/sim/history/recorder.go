package history

import (
	"fmt"
	"sync"
	"time"
)

// opsMax is the maximum length of a history. A longer history could not be checked in reasonable
// time.
const opsMax = 1 << 20

// Recorder collects a history. It is safe for concurrent use. A client must record an operation
// before sending its first byte. It must record the response after reading it and before recording
// anything else.
type Recorder struct {
	now func() time.Duration

	mu     sync.Mutex // protects the fields below; held while the clock function is called
	seq    int
	ops    []*Op
	events []*Event
}

// NewRecorder returns an empty Recorder. Its argument must read a monotonic clock that all clients
// share.
func NewRecorder(now func() time.Duration) *Recorder { return &Recorder{now: now} }

// Token is a handle for recording an operation's response. Calling Return on the zero Token does
// nothing.
type Token struct {
	r *Recorder
	o *Op
}

// Invoke adds an operation to the history. Call it just before sending the request.
func (r *Recorder) Invoke(o Op) Token {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.ops) >= opsMax {
		panic(fmt.Sprintf("history: more than %d operations", opsMax))
	}
	r.seq++
	o.invoked, o.Invoked = r.seq, r.now()
	o.returned, o.Returned, o.Result = 0, 0, Result{}
	r.ops = append(r.ops, &o)
	return Token{r, &o}
}

// Return adds the operation's response to the history. Do not call it if no response arrives.
func (t Token) Return(result Result) {
	if t.o == nil {
		return
	}
	t.r.mu.Lock()
	defer t.r.mu.Unlock()
	t.r.seq++
	t.o.returned, t.o.Returned, t.o.Result = t.r.seq, t.r.now(), result
}

// Observe records an event.
func (r *Recorder) Observe(e Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.events) >= opsMax {
		panic(fmt.Sprintf("history: more than %d events", opsMax))
	}
	r.seq++
	e.seq, e.At = r.seq, r.now()
	r.events = append(r.events, &e)
}

// History returns a copy of everything recorded so far.
func (r *Recorder) History() *History {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := &History{Ops: make([]*Op, len(r.ops)), Events: make([]*Event, len(r.events))}
	for i, o := range r.ops {
		copied := *o
		h.Ops[i] = &copied
	}
	for i, e := range r.events {
		copied := *e
		h.Events[i] = &copied
	}
	return h
}

// History holds the recorded operations in order of invocation, and the events in order of arrival.
type History struct {
	Ops    []*Op
	Events []*Event
}
