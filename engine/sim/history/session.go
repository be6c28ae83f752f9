package history

import "time"

// checkSessions verifies how sessions end. If a request got a response, its session must not expire
// until the session timeout, minus slack, has passed since the request was sent. No request may
// succeed on a session that has ended.
func checkSessions(x *index, slack time.Duration) []Violation {
	var violations []Violation
	for _, session := range x.sessions() {
		var timeout time.Duration
		var received *Op
		var over *Event
		for _, item := range x.seen[session] {
			switch i := item.(type) {
			case *Op:
				if over != nil && i.done() && i.Kind != Other {
					violations = append(violations, violation("session", []any{over, i}, "a request succeeded on a session that had ended:"))
				}
				if received == nil || i.Invoked > received.Invoked {
					received = i
				}
			case *Event:
				if i.Kind == Connected {
					timeout = i.Timeout
				}
				if i.Kind == Expired || i.Kind == Closed {
					over = i
				}
				if i.Kind == Expired && received != nil && timeout > 0 && i.At < received.Invoked+timeout-slack {
					violations = append(violations, violation("session", []any{received, i}, "a session with a timeout of %v expired only %v after its last request:",
						timeout, i.At-received.Invoked))
				}
			}
		}
	}
	return violations
}
