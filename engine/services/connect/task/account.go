package task

import "fmt"

// Code identifies a kind of finding, and never changes once it is released. Declare each as a
// constant of this type, with a comment for users: docs/reference/findings.md is generated from them.
type Code string

// The codes of incidents that several types have.
const (
	// Records were deleted before the connector had read them: by retention, a full disk,
	// DeleteRecords or the deletion of their topic. Grade: bad.
	CodeInputDeleted Code = "input-deleted"
	// A partition lost records that the connector had already read, for example in a power cut with
	// `cairn.durability=replicated`. The connector continued where the log was truncated.
	// Grade: bad.
	CodeInputTruncated Code = "input-truncated"
	// The outcome of a delivery is unknown, so the connector sent its records again. This is
	// a note where delivery is at least once, as in a sink. Grade: note or bad.
	CodeDeliveryRepeated Code = "delivery-repeated"
	// The connector resumed from a backup. It may repeat what the original delivered after the
	// backup. Grade: bad.
	CodeRestoreRepeated Code = "restore-repeated"
	// The connector moved past inputs without giving their outcome. This is a bug in cairn: report
	// it. Grade: bad.
	CodeUnaccounted Code = "records-unaccounted"
)

// Effect is what an incident has done to records.
type Effect string

// The effects.
const (
	Dropped  Effect = "dropped"  // known to be lost
	Gap      Effect = "gap"      // possibly lost
	Repeated Effect = "repeated" // possibly delivered more than once
	Altered  Effect = "altered"  // delivered, but incomplete, split or out of order
)

// Incident is an event that has harmed records. The runtime adds up the incidents of each code, and
// shows them as one finding for seven days or until it is acknowledged.
type Incident struct {
	Code Code
	// Effect must be the same for all incidents of a code.
	Effect Effect
	// Records is the number of records, an upper bound for Gap and Repeated, or 0 if it is unknown.
	Records int64
	// Text gives the cause, the topic or file, and what to do. The runtime puts the count in front, as
	// in "12 records were dropped: TEXT". Viewers read it, so it must not quote a record.
	Text string
	// Location, unless empty, follows that count, as in "12 records may be missing from the
	// backups".
	Location string
	// Key, unless empty, lets Ledger.Withdraw find the incident.
	Key string
	// Total means that Records is the sum over the connector's life, which the type stores itself. Only
	// its growth counts, so the task can report it after each commit and again when it starts.
	Total bool
	// Allowed means that the connector's guarantee covers the incident, like a repeat after a crash in
	// at-least-once delivery. A finding that has only such incidents is a note.
	Allowed bool
}

// Incident records an incident without blocking, and adds it to Meters.Lost or Meters.Repeated. It
// becomes durable atomically with the next State.Commit, or within seconds if there is none. So call
// it before the commit that moves a position past the records.
func (e *Env) Incident(i Incident) {
	i.Text = e.Config.Redact(i.Text)
	switch added := e.Ledger.Add(i); i.Effect {
	case Dropped:
		e.Meters.Lost.Add(added)
	case Repeated:
		e.Meters.Repeated.Add(added)
	}
}

// Ledger keeps a task's incidents.
type Ledger interface {
	// Add records an incident, and returns the number of records that had not been counted before.
	Add(Incident) int64
	// Withdraw takes the incidents with a key out of their finding, because their harm is undone.
	Withdraw(code Code, key string)
	// Settle records the dead letters among some inputs.
	Settle(Outcome)
}

// Outcome says what has become of the inputs that a task has moved past. All others are waiting.
type Outcome struct {
	// Inputs is counted where the inputs are read, independently of the other fields.
	Inputs int64
	// Delivered have reached the target, or the state of a step. Filtered were left out by a rule of the
	// user. DeadLettered are in the dead letter topic. Dropped have an Incident.
	Delivered, Filtered, DeadLettered, Dropped int64
}

// Settle accounts for inputs, and tells the runtime that the task makes progress. The code that moves
// a position calls it, once for each batch. Inputs without an outcome become an incident.
func (e *Env) Settle(o Outcome) {
	m := e.Meters
	m.Inputs.Add(o.Inputs)
	m.Delivered.Add(o.Delivered)
	m.Filtered.Add(o.Filtered)
	e.Ledger.Settle(o)
	if missing := o.Inputs - o.Delivered - o.Filtered - o.DeadLettered - o.Dropped; missing > 0 {
		e.Incident(Incident{Code: CodeUnaccounted, Effect: Dropped, Records: missing,
			Text: fmt.Sprintf("a batch of %d inputs has no outcome for them; this is a bug in cairn", o.Inputs)})
	}
}
