package state

// Cause says why messages were dropped, requests refused or sessions deleted. The values are stored,
// so only add to the end.
type Cause uint8

// The causes.
const (
	DroppedSlow      Cause = iota // QoS 0, for a subscriber that reads too slowly
	DroppedMemory                 // cut from a backlog at the limit of the queues
	DroppedLog                    // cut from a backlog at the log's budget
	DroppedFeed                   // trimmed before a feed had read it
	DroppedSession                // queued for a session that expired or was deleted
	DroppedExpired                // the message has expired
	DroppedDenied                 // the subscriber may not receive it
	DroppedTooLarge               // above the subscriber's maximum packet size
	DroppedDamage                 // its record is lost, or its session was reset
	DroppedDiskFull               // QoS 0 that was delivered, but not recorded or retained
	RefusedDenied                 // a publication, a subscription or a will
	RefusedOwner                  // the session belongs to another user
	RefusedSessions               // the memory for sessions is used up
	RefusedRetained               // the limit of retained messages
	RefusedDiskFull               // QoS 1 or 2
	RefusedMalformed              // a protocol violation
	RefusedTooLarge               // above the server's maximum packet size
	EvictedSessions               // at the limit of memory
	DamagedRecords                // missing when a hub loaded the log
	ClosedStalled                 // connections whose unread output or unfinished packet blocked others
	ClosedDenied                  // MQTT 3 connections, for a denied message that the client may send again
	Causes
)

// Tally counts the occurrences of one cause since the log was created. It is also a record.
type Tally struct {
	Cause Cause
	Count int64
	// At and Name are the time and the client ID, group or feed of the latest occurrence.
	At   Time
	Name string
}

func (r *Tally) fields(c *codec) {
	c.kind(kindTally)
	number(c, &r.Cause)
	number(c, &r.Count)
	number(c, &r.At)
	text(c, &r.Name)
}

func (r *Tally) apply(s *State, _ int64) {
	if r.Cause < Causes { // a later release may know more
		s.Tallies[r.Cause] = *r
	}
}
