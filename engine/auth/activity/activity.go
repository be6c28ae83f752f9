// Package activity remembers which logins and rights each user has used, and which were refused. A
// refusal of something that has worked before is a lockout. Refusals alone mean little, because
// clients routinely ask for more than they need.
//
// The package does no I/O and starts no goroutine.
package activity

import (
	"slices"
	"time"
)

const (
	// Memory is how long a success counts, and RefusalMemory how long a refusal does.
	Memory        = 40 * 24 * time.Hour
	RefusalMemory = 24 * time.Hour
	// RefusalsMax is the number of refusals that an Entry keeps.
	RefusalsMax = 3

	// These limits apply separately to the entries with and without a success, so that refused
	// requests cannot displace what has worked.
	entriesMax        = 4096
	entriesPerUserMax = 64
	nameBytesMax      = 255
	// A full table drops the entries that have been idle for idleMin, and checks that once a minute.
	idleMin = 24 * time.Hour
)

// Login is the Key.Action of a password login.
const Login = "log in"

// Key is something that a user does, such as "write to topic" with the name "orders". Without a
// name, it stands for all names, since some clients never use one twice.
type Key struct {
	User   string `json:"user"`
	Action string `json:"action"`
	Name   string `json:"name,omitempty"`
}

// Entry is what is known about a Key. Its times are Unix seconds, and 0 means never.
type Entry struct {
	Key
	Worked int64 `json:"worked,omitempty"`
	// Credential identifies the password with which a Login has last worked. For a Kafka request,
	// it is the client's address, on which ACLs may depend.
	Credential string `json:"credential,omitempty"`
	// Example is the name with which the action has last worked.
	Example string `json:"example,omitempty"`
	// Refused has the last distinct seconds with a refusal since then, in ascending order.
	Refused []int64 `json:"refused,omitempty"`
}

// Merge returns what two nodes know together about one Key.
func (e Entry) Merge(other Entry) Entry {
	refused := slices.Concat(e.Refused, other.Refused)
	if other.Worked > e.Worked {
		e = other
	}
	slices.Sort(refused)
	refused = slices.DeleteFunc(slices.Compact(refused), func(at int64) bool { return at < e.Worked })
	e.Refused = refused[max(len(refused)-RefusalsMax, 0):]
	return e
}

// LockedOut reports whether the action has worked, and has only been refused since.
func (e Entry) LockedOut(now time.Time) bool {
	return e.Worked > now.Add(-Memory).Unix() && e.refusedLately(now)
}

func (e Entry) refusedLately(now time.Time) bool {
	return len(e.Refused) > 0 && e.last() > now.Add(-RefusalMemory).Unix()
}

func (e Entry) last() int64 {
	if len(e.Refused) == 0 {
		return e.Worked
	}
	return e.Refused[len(e.Refused)-1]
}
