package doctor

import (
	"slices"
	"time"
)

// Stall describes a disk that does not complete I/O, or whose node has not yet rejoined after that.
// Nodes exchange it as JSON.
type Stall struct {
	Node int32 `json:"-"`
	// Directory is the data directory or log directory on that disk.
	Directory string `json:"directory"`
	// Age is the age of the oldest unfinished operation, or 0 if the disk works again.
	Age time.Duration `json:"age_ns"`
	// Withdrawn means that the node has given up its roles.
	Withdrawn bool `json:"withdrawn"`
	// Lacks names the resource for which the operations wait, if the disk itself is not the cause.
	Lacks string `json:"lacks,omitempty"`
}

// stalls reports stalled disks. They come first, because they cause other findings.
func (d *diagnosis) stalls(list []Stall) {
	for _, s := range list {
		subject := about(s.Node, "directory", s.Directory)
		if s.Age == 0 {
			d.addf(Note, codeDiskRecovering, subject,
				"the disk of %s on node %d stalled and works again; the node rejoins after a delay that grows with each stall", s.Directory, s.Node)
			continue
		}
		if s.Lacks != "" {
			d.shortage(s.Node, s.Lacks)
			continue
		}
		effect := "the node keeps its roles because no healthy majority can take them over, so writes wait"
		if s.Withdrawn {
			effect = "the node has given up its roles, except for partitions without another in-sync replica"
		}
		d.addf(Bad, codeDiskStalled, subject,
			"the disk of %s on node %d has stalled: an operation is unfinished after %v; %s; check the disk, its cable, its power supply and the kernel log",
			s.Directory, s.Node, s.Age.Round(time.Second), effect)
	}
}

// dropExplained removes the advice to start a node that is running, but whose disk has stalled.
func (d *diagnosis) dropExplained(list []Stall) {
	for _, s := range list {
		d.found = slices.DeleteFunc(d.found, func(f Finding) bool {
			return f.Code == codeNodeUnreachable && f.Subject == about(s.Node) || f.Code == codePartitionsNeedNodes
		})
	}
}

// stalled reports whether the node that was queried has a stalled disk. Its view of the cluster may
// then be out of date.
func (f *Facts) stalled() bool {
	return slices.ContainsFunc(f.Stalls, func(s Stall) bool { return s.Node == f.Node })
}
