package controller

import (
	"slices"
	"time"
)

// Act reports an automatic action of the controller, such as a replica move, and how often it was
// taken.
type Act struct {
	At    time.Time `json:"at"` // when it last happened
	Count int       `json:"count"`
	What  string    `json:"what"` // the action and its reason, as text that is displayed after Count
}

const (
	// actsMax is the number of recent automatic actions that the controller remembers.
	actsMax = 10
	// actsJoined is the interval within which identical actions are merged into one Act.
	actsJoined = 10 * time.Minute
)

// acts holds the controller's most recent automatic actions, and those planned in the current
// metadata transaction (multi).
type acts struct {
	last    []Act // copied on write, because responses share it
	planned []Act
}

// plan notes an automatic action on one partition, as part of the transaction that is being built.
func (a *acts) plan(what string) { a.planned = counted(a.planned, Act{Count: 1, What: what}) }

// counted appends an action to the list, merging it with any recent action that has the same
// description.
func counted(list []Act, act Act) []Act {
	i := slices.IndexFunc(list, func(o Act) bool { return o.What == act.What && act.At.Sub(o.At) < actsJoined })
	if i >= 0 {
		act.Count += list[i].Count
		list = slices.Delete(slices.Clone(list), i, i+1)
	}
	return append(slices.Clip(list), act)
}

// acted logs and counts the automatic actions of the last transaction if it was applied, and
// discards them otherwise.
func (o *owner) acted(applied bool) {
	a := &o.facts.acts
	for _, act := range a.planned {
		if !applied {
			break
		}
		o.log.Info("controller rebalanced automatically", "count", act.Count, "what", act.What)
		o.moved.Add(act.Count)
		act.At = o.wall
		a.last = counted(a.last, act)
	}
	a.planned, a.last = nil, a.last[max(0, len(a.last)-actsMax):]
}
