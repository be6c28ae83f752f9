package sim

import (
	"fmt"
	"regexp"
	"slices"
	"testing/synctest"
	"time"

	"cairn/engine/control/doctor"
)

const (
	// findingMax is the time after a fault within which doctor must name the faulty node.
	findingMax = time.Minute
	// diagnoseMax exceeds the timeouts of doctor's requests to other nodes.
	diagnoseMax = 20 * time.Second
	// returnedBehind is a note. After a power cut of all nodes, a log that has lost its latest records
	// cannot be told from that of a slow follower, so healthy nodes can cause it too.
	returnedBehind = "replicas-returned-behind"
)

// setupNotes are the notes that the simulated nodes' configuration causes.
var setupNotes = []doctor.Code{"clock-unsynchronised", "listeners-unauthenticated", "node-port-unauthenticated"}

// diagnose runs doctor on a node while the simulation continues, and returns its problems and notes.
func (w *world) diagnose(b *nodeID) []doctor.Finding {
	p, result := b.proc, make(chan []doctor.Finding, 1)
	if p == nil || w.failure != "" {
		return nil
	}
	w.sched.Pass()
	go func() { result <- p.Diagnose() }()
	synctest.Wait()
	if !w.runUntil(diagnoseMax, func() bool { return len(result) > 0 }) {
		w.failf("doctor on node %d has not responded after %v", b.id, diagnoseMax)
		return nil
	}
	return slices.DeleteFunc(<-result, func(f doctor.Finding) bool { return f.Grade == doctor.Fine || slices.Contains(setupNotes, f.Code) })
}

// expectNoFinding checks doctor on one node of a cluster that has had no faulty node.
func (s *singleFault) expectNoFinding() {
	w := s.w
	b := w.nodes[w.ids[w.rand().IntN(len(w.ids))]]
	found := w.diagnose(b)
	if w.faults.counts["power cut"] > 0 {
		found = slices.DeleteFunc(found, func(f doctor.Finding) bool { return f.Code == returnedBehind && f.Grade == doctor.Note })
	}
	if len(found) > 0 {
		w.failf("no node is faulty, and doctor on node %d reports %+v", b.id, found)
	}
}

// expectFinding checks that doctor on a healthy node names the faulty node in a finding of grade bad.
func (s *singleFault) expectFinding(since time.Duration) {
	w, b := s.w, s.healthy()[s.w.rand().IntN(2)]
	name := regexp.MustCompile(fmt.Sprintf(`\b(node|broker|link)[ /]%[1]d\b|\bnodes (%[1]d and \d|\d and %[1]d)\b`, s.faulty.id))
	for w.failure == "" && s.unreported == "" {
		found := w.diagnose(b)
		for _, f := range found {
			if s.severeEnough(f) && name.MatchString(f.Subject+" "+f.Text) {
				w.faults.count("finding "+string(f.Code), "on node", b.id, f.Text)
				return
			}
		}
		if w.now()-since > findingMax && s.spaceRecovered() {
			return
		} else if w.now()-since > findingMax {
			s.unreported = fmt.Sprintf("doctor on node %d does not name the faulty node %d after %v; it reports %+v", b.id, s.faulty.id, findingMax, found)
		}
		s.wait(3 * time.Second)
	}
}

// severeEnough reports whether a finding has the grade that the fault calls for.
func (s *singleFault) severeEnough(f doctor.Finding) bool {
	switch f.Code {
	case returnedBehind:
		return true
	case "clock-differs":
		return f.Grade == doctor.Bad || s.faulty.wall.off.Abs() <= 15*time.Minute
	}
	return f.Grade == doctor.Bad
}
