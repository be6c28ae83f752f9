// Package resolved remembers the problems that a node's diagnoses have shown, so that the console can
// list those that have ended.
//
// A Recorder has one timer, and no goroutine between samples. It writes the file problems.state, a
// JSON array of Problem, only after a problem has begun or ended. The file is replaced atomically. An
// unreadable file is ignored, and earlier releases ignore it too.
package resolved

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"cairn/engine/control/doctor"
)

const (
	// Retention is how long a problem is listed after it has ended.
	Retention = 7 * 24 * time.Hour
	// CountMax limits the open problems of a node, its resolved problems, and the result of Combine.
	CountMax = 200
	// A problem that returns within returnWindow continues its entry, so that one that flaps does not
	// displace the others.
	returnWindow = 10 * time.Minute
	// warmUp is how long a service may need after a restart to notice a problem again.
	warmUp = 20 * time.Minute
	// startTime is how long a node may take to join its cluster. Until then it sees a lost quorum
	// and itself as not serving, also in a healthy cluster.
	startTime    = time.Minute
	textBytesMax = 500
)

// Problem is one occurrence of a bad finding. Its times are Unix milliseconds of the cluster's time.
type Problem struct {
	Code    doctor.Code `json:"code"`
	Subject string      `json:"subject"`
	// Text is the latest that the finding has had.
	Text  string `json:"text"`
	Node  int32  `json:"node"`
	Since int64  `json:"since"`
	// Resolved is 0 while the problem is open.
	Resolved int64 `json:"resolved,omitempty"`
	// OfService means that a service has reported the finding.
	OfService bool `json:"of_service,omitempty"`

	seenSinceStart bool
}

type key struct {
	code    doctor.Code
	subject string
}

func (p *Problem) key() key   { return key{p.Code, p.Subject} }
func (p *Problem) open() bool { return p.Resolved == 0 }

// continuesAt reports whether a finding that is shown at a time belongs to this occurrence.
func (p *Problem) continuesAt(ms int64) bool {
	return p.open() || ms-p.Resolved <= returnWindow.Milliseconds()
}

// mayLast reports whether a problem that is not shown may have been cut from a list, or has only
// become a note because a restart has reset its age.
func (p *Problem) mayLast(findings []doctor.Finding) bool {
	return slices.ContainsFunc(findings, func(f doctor.Finding) bool {
		unlisted := f.Grade == doctor.Bad && f.Code.StandsFor(p.Code)
		return unlisted || (!p.seenSinceStart && f.Grade == doctor.Note && p.key() == key{f.Code, f.Subject})
	})
}

// Log holds one node's problems. It is pure.
type Log []Problem

// Observe records a diagnosis, and reports whether a problem has begun or ended. uptime is the node's.
func (l *Log) Observe(f *doctor.Facts, findings []doctor.Finding, now time.Time, uptime time.Duration) (changed bool) {
	if uptime < startTime && !f.Current() {
		return false
	}
	shown, ms := problemsOf(f, findings), max(now.UnixMilli(), 1)
	open := 0
	for i := range *l {
		p := &(*l)[i]
		switch latest, ok := shown[p.key()]; {
		case ok && p.continuesAt(ms):
			changed = changed || !p.open()
			latest.Since = p.Since
			*p = latest
			delete(shown, p.key())
		case p.open() && f.Current() && (p.seenSinceStart || !p.OfService || uptime >= warmUp) && !p.mayLast(findings):
			p.Resolved, changed = max(ms, p.Since), true
		}
		if p.open() {
			open++
		}
	}
	for _, found := range findings { // the most urgent first
		if p, ok := shown[key{found.Code, found.Subject}]; ok && open < CountMax {
			p.Since = ms
			*l, open, changed = append(*l, p), open+1, true
			delete(shown, p.key())
		}
	}
	if changed {
		slices.SortFunc(*l, newestFirst)
		*l = (*l)[:min(len(*l), open+CountMax)]
	}
	return changed
}

func problemsOf(f *doctor.Facts, findings []doctor.Finding) map[key]Problem {
	ofService := map[doctor.Code]bool{}
	for _, found := range f.Connectors {
		ofService[found.Code] = true
	}
	shown := map[key]Problem{}
	for _, found := range findings {
		if found.Grade != doctor.Bad {
			continue
		}
		p := Problem{Code: found.Code, Subject: found.Subject, Text: found.Text, Node: f.Node, OfService: ofService[found.Code], seenSinceStart: true}
		if len(p.Text) > textBytesMax {
			p.Text = strings.ToValidUTF8(p.Text[:textBytesMax], "") + "…"
		}
		shown[p.key()] = p
	}
	return shown
}

// newestFirst orders the open problems before the resolved ones.
func newestFirst(a, b Problem) int {
	switch {
	case a.open() && !b.open():
		return -1
	case b.open() && !a.open():
		return 1
	}
	return cmp.Or(cmp.Compare(b.Resolved, a.Resolved), cmp.Compare(a.Code, b.Code), cmp.Compare(a.Subject, b.Subject))
}

// Combine returns the problems that have ended within Retention, the newest first. Occurrences that
// overlap on several nodes are one problem, which has ended only when no node shows it.
func Combine(logs []Log, now time.Time) []Problem {
	all := slices.Concat(logs...)
	slices.SortFunc(all, func(a, b Problem) int { return cmp.Or(cmp.Compare(a.Since, b.Since), cmp.Compare(a.Node, b.Node)) })
	var combined []Problem
	latest := map[key]int{}
	for _, p := range all {
		switch i, known := latest[p.key()]; {
		case !known || !combined[i].continuesAt(p.Since):
			latest[p.key()] = len(combined)
			combined = append(combined, p)
		case p.open() || combined[i].open():
			combined[i].Resolved = 0
		default:
			combined[i].Resolved = max(combined[i].Resolved, p.Resolved)
		}
	}
	oldest := now.Add(-Retention).UnixMilli()
	combined = slices.DeleteFunc(combined, func(p Problem) bool { return p.open() || p.Resolved < oldest })
	slices.SortFunc(combined, newestFirst)
	return combined[:min(len(combined), CountMax)]
}
