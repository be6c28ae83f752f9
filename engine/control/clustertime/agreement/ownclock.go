package agreement

// Evidence is what a node knows about its own clock.
type Evidence struct {
	// Stopped means that the clock stood still while the machine was off, and has not been set since.
	Stopped bool `json:"stopped,omitempty"`
	// Set means that the clock was set while only the node was down. It ends with the first decision.
	Set bool `json:"set,omitempty"`
	// Measures means that the clock showed the cluster's time at the last decision, so that it can
	// measure a downtime. A step ends that, and so does a first contact with NTP, which may hide one.
	Measures bool `json:"measures,omitempty"`
}

// Clock is what a node saves about its own clock.
type Clock struct {
	Evidence
	Synchronised bool   `json:"synchronised,omitempty"`
	BootID       string `json:"boot_id,omitempty"`
	Booted       int64  `json:"booted,omitempty"`
	// Started is what the clock showed when the node started, and Last when it saved this.
	Started int64 `json:"started"`
	Last    int64 `json:"last"`
}

// Start describes the machine when a node starts.
type Start struct {
	// Wall is what the clock shows at the monotonic time Mono.
	Mono, Wall int64
	// Suspended is the first value of Round.Suspended.
	Suspended int64
	// BootID is empty if it is unknown. Booted is when the machine booted, by its clock.
	BootID string
	Booted int64
	// LostTime means that no hardware clock kept the time before that boot.
	LostTime bool
}

// ownClock collects the Evidence.
type ownClock struct {
	Clock
	origin, suspended int64
	// since is the monotonic time from which the clock has had this origin and no lag was recorded.
	since int64
}

func newOwnClock(last Clock, start Start) ownClock {
	c := Clock{Synchronised: last.Synchronised, BootID: start.BootID, Started: start.Wall}
	c.Stopped, c.Measures = start.LostTime, last.Measures
	if start.BootID != "" && start.BootID == last.BootID {
		c.Set = !near(start.Booted, last.Booted, Noise)
		c.Stopped = last.Stopped && !c.Set
	}
	// A clock that starts at the same time again has stopped too, whatever the hardware is.
	repeats := near(start.Wall, last.Started, Tolerance) && start.Wall < last.Last-Noise
	c.Stopped = c.Stopped || (repeats && !c.Set)
	return ownClock{Clock: c, origin: start.Wall - start.Mono, suspended: start.Suspended, since: start.Mono}
}

// observe notes whether the clock has been set. It reports whether the machine has resumed from a
// suspend, which explains a step without a correction.
func (c *ownClock) observe(r *Round) (resumed bool) {
	suspended := r.Suspended - c.suspended
	set := !near(r.Own.Clock, c.origin+suspended, Noise)
	if set {
		c.Measures, c.since = false, r.Mono
	}
	if set || r.Own.Synchronised {
		c.Stopped = false
	}
	if r.Own.Synchronised && !c.Synchronised {
		c.Measures = false
	}
	c.origin, c.suspended, c.Synchronised = r.Own.Clock, r.Suspended, r.Own.Synchronised
	return suspended > Noise
}
