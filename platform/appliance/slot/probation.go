package slot

import (
	"fmt"
	"time"
)

// A new version is kept once it has been healthy for SteadyMin. It is rolled back if it is
// unhealthy when the machine has been up for at least TrialMax.
const (
	SteadyMin = 120 * time.Second
	TrialMax  = 15 * time.Minute
)

// Network is a bit set that describes a machine's connectivity.
type Network uint8

// The levels of connectivity.
const (
	Link    Network = 1 << iota // an interface has carrier
	Address                     // an interface has a routable address
	Router                      // a gateway is reachable
	Peer                        // another node of the cluster is reachable
	Centre                      // the node can log in to the centre of its fleet
)

// Health is the result of a machine's health check.
type Health struct {
	Data    bool // the data partition is mounted and writable
	Network Network
	Joined  bool // the node serves as part of its cluster
}

// lacks compares h with the machine's health before the update, and describes the first regression
// that it finds. It returns "" if there is no regression.
func (h Health) lacks(before Health) string {
	missing := before.Network &^ h.Network
	switch {
	case !h.Data:
		return "the data partition is not mounted"
	case missing&Link != 0:
		return "no network interface has a link"
	case missing&Address != 0:
		return "the machine has no IP address"
	case missing&Router != 0:
		return "the router is unreachable"
	case missing&Peer != 0:
		return "no other node can be reached"
	case before.Joined && !h.Joined:
		return "the node has not rejoined its cluster"
	case missing&Centre != 0:
		return "the node cannot reach the centre of its fleet"
	}
	return ""
}

// Verdict is the decision whether to keep a newly installed version or to roll it back.
type Verdict int

// The verdicts.
const (
	Wait Verdict = iota
	KeepIt
	ReturnToOld
)

// Probation decides, from a series of health checks, whether a newly installed version is kept or
// rolled back. Create it with only the Before field set.
type Probation struct {
	Before Health // the machine's health before the update, from Trial.Before
	since  time.Duration
	well   bool
}

// Look evaluates one health check. Call it every few seconds with the time since boot. Unless the
// verdict is KeepIt, it also returns the reason. A problem that already existed before the update,
// such as a cluster without quorum, does not count against the new version.
func (p *Probation) Look(up time.Duration, now Health) (Verdict, string) {
	if lacks := now.lacks(p.Before); lacks != "" {
		p.well = false
		if up >= TrialMax {
			return ReturnToOld, fmt.Sprintf("%s, %v after boot", lacks, up.Round(time.Second))
		}
		return Wait, lacks
	}
	if !p.well {
		p.well, p.since = true, up
	}
	if up-p.since >= SteadyMin {
		return KeepIt, ""
	}
	return Wait, fmt.Sprintf("healthy for %v of the required %v", (up - p.since).Round(time.Second), SteadyMin)
}
