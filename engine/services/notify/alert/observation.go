package alert

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"cairn/engine/control/doctor"
)

const (
	// ProblemsMax is the number of findings that one node contributes.
	ProblemsMax  = 1000
	textBytesMax = 800
	wholeCluster = "cluster"
)

// There are more findings than notifications can track, so some are not sent. `cairn doctor`
// lists all. Only notifications have this code. Grade: bad.
const codeOverflow doctor.Code = "notification-overflow"

// Problem is a finding that a target may want to hear of.
type Problem struct {
	doctor.Finding
	// Gradual means that the finding is a service's, which may need minutes to notice the problem
	// again after a restart.
	Gradual bool `json:"gradual,omitempty"`
}

// Key identifies a finding while it lasts.
func (p Problem) Key() string { return string(p.Code) + " " + p.Subject }

// Observation is one node's diagnosis.
type Observation struct {
	Node     int32         `json:"node"`
	Uptime   time.Duration `json:"uptime_ns"`
	Problems []Problem     `json:"problems,omitempty"`
	// Notes has the keys of the notes that the target would want if they were bad.
	Notes []string `json:"notes,omitempty"`
	// Current means that the node has an up-to-date view of the cluster. Otherwise, or if the list is
	// Truncated, the absence of a finding proves nothing.
	Current   bool `json:"current"`
	Truncated bool `json:"truncated,omitempty"`
	// Sending means that the node is working through a backlog, at the rate that the target allows.
	Sending bool `json:"sending,omitempty"`
}

// Observe describes a node's diagnosis. The caller sets the uptime.
func Observe(f *doctor.Facts, findings []doctor.Finding) Observation {
	o := Observation{Node: f.Node, Current: f.Current()}
	ofService := map[doctor.Code]bool{}
	for _, found := range f.Connectors {
		ofService[found.Code] = true
	}
	for _, found := range findings {
		if len(found.Text) > textBytesMax {
			found.Text = strings.ToValidUTF8(found.Text[:textBytesMax], "") + "…"
		}
		if found.Grade != doctor.Fine {
			o.Problems = append(o.Problems, Problem{found, ofService[found.Code]})
		}
	}
	return o
}

// Filtered returns the observation with the first ProblemsMax findings that a target wants.
func (o Observation) Filtered(wants func(doctor.Finding) bool) Observation {
	for _, p := range o.Problems {
		worse := p.Finding
		worse.Grade = doctor.Bad
		if !wants(p.Finding) && wants(worse) && len(o.Notes) < ProblemsMax {
			o.Notes = append(o.Notes, p.Key())
		}
	}
	o.Problems = slices.DeleteFunc(slices.Clone(o.Problems), func(p Problem) bool { return !wants(p.Finding) })
	if len(o.Problems) > ProblemsMax {
		o.Problems, o.Truncated = o.Problems[:ProblemsMax], true
	}
	return o
}

// sighting is a finding of one or more nodes. See Entry.Witness.
type sighting struct {
	Problem
	witness int32
}

// combine returns the findings of all nodes by key. If any node is current, a node that is not
// counts only for findings about itself: it may see a lost quorum that the others still have.
func combine(all []Observation, bookFull bool) map[string]sighting {
	seen := map[string]sighting{}
	anyCurrent := slices.ContainsFunc(all, func(o Observation) bool { return o.Current })
	for _, o := range all {
		self := fmt.Sprintf("node/%d/", o.Node)
		for _, p := range o.Problems {
			if anyCurrent && !o.Current && !strings.HasPrefix(p.Subject+"/", self) {
				continue
			}
			s, known := seen[p.Key()]
			if !known {
				s = sighting{p, o.Node}
			} else if p.Grade == doctor.Bad && s.Grade != doctor.Bad {
				s.Problem = p
			}
			if s.witness != o.Node || p.Subject == wholeCluster {
				s.witness = 0
			}
			seen[p.Key()] = s
		}
	}
	if bookFull || slices.ContainsFunc(all, func(o Observation) bool { return o.Truncated }) {
		p := Problem{Finding: doctor.Finding{
			Grade: doctor.Bad, Code: codeOverflow, Subject: wholeCluster,
			Text: "there are too many findings to send all of them: run `cairn doctor` for the whole list",
		}}
		seen[p.Key()] = sighting{Problem: p}
	}
	return seen
}
