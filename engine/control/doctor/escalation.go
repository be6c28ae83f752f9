package doctor

import (
	"sync"
	"time"
)

// Values of Finding.BadAfter. The comment of a code states its time.
const (
	// Transient is for a state that ordinary operation ends by itself, such as a copy or an outage
	// of the WAN.
	Transient = time.Hour
	// Deliberate is for a state that an admin has begun and should end, such as a pause.
	Deliberate = 24 * time.Hour
)

// Escalator makes a note bad once it has lasted for its BadAfter. The zero value is ready, and is
// safe for concurrent use.
type Escalator struct {
	mu    sync.Mutex // protects since; nothing blocks while it is held
	since map[findingKey]time.Duration
}

type findingKey struct {
	code    Code
	subject string
}

// Apply changes the grades and texts in found, which must be a complete diagnosis: a finding that it
// lacks has ended. now is monotonic.
func (e *Escalator) Apply(found []Finding, now time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	next := map[findingKey]time.Duration{}
	for i := range found {
		f := &found[i]
		if f.BadAfter <= 0 {
			continue
		}
		key := findingKey{f.Code, f.Subject}
		since, known := e.since[key]
		if !known {
			since = now
		}
		next[key] = since
		if f.Grade == Note && now-since >= f.BadAfter {
			f.Grade, f.Text = Bad, f.Text+"; this has lasted for "+describeSpan(now-since)
		}
	}
	e.since = next
}

// Diagnose is the function Diagnose with escalated grades.
func (e *Escalator) Diagnose(f *Facts, now time.Duration) []Finding {
	found := Diagnose(f)
	e.Apply(found, now)
	sortByGrade(found)
	return found
}
