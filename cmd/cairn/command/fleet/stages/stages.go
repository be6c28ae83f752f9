// Package stages decides which sites get an order next: first a few, and more only while those stay
// well. It is pure, and keeps no state, so a rollout resumes from what the sites report.
package stages

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Sizes returns total number or percentage of sites that have received the order after each stage of a list such as 1,10%,100%.
// A share is rounded up.
func Sizes(list string, sites int) (sizes []int, _ error) {
	for stage := range strings.SplitSeq(list, ",") {
		digits, share := strings.CutSuffix(strings.TrimSpace(stage), "%")
		n, err := strconv.Atoi(strings.TrimSpace(digits))
		if err != nil || n < 1 || (share && n > 100) {
			return nil, fmt.Errorf("%q is not a number of sites or a percentage; write the stages as in 1,10%%,100%%", stage)
		}
		if share {
			n = (sites*n + 99) / 100
		}
		if n = min(n, sites); sizes == nil || n > sizes[len(sizes)-1] {
			sizes = append(sizes, n)
		}
	}
	return sizes, nil
}

// Progress is where a site stands.
type Progress int

// The first two have no order yet.
const (
	Online Progress = iota
	Offline
	Deferred // it was offline when it got its order, and still is
	Working
	Kept
	Unchanged // it has kept an order that changed nothing, which proves little
	Failed
)

// Action is what the caller must do next.
type Action int

// The actions.
const (
	Wait Action = iota
	Send        // send the order to the sites
	Soak        // the same, once all earlier sites have been well for the soak time
	Stop        // the sites have failed
	Done
)

// Next returns the next action, and the indexes of its sites. Earlier sites get their orders first.
func Next(sizes []int, sites []Progress) (Action, []int) {
	with := map[Progress][]int{}
	for i, p := range sites {
		with[p] = append(with[p], i)
	}
	last := len(sizes) - 1
	sent := len(sites) - len(with[Online]) - len(with[Offline])
	tried, left := sent-len(with[Unchanged]), sizes[last]-sent
	stage := slices.IndexFunc(sizes, func(size int) bool { return size > tried })
	switch {
	case with[Failed] != nil:
		return Stop, with[Failed]
	case with[Working] != nil:
		return Wait, with[Working]
	case left <= 0:
		return Done, nil
	}
	next := with[Online][:min(len(with[Online]), sizes[stage]-tried, left)]
	// Offline sites prove nothing, so they wait for the last stage, and for a site that has kept the order.
	if last == 0 || (len(with[Kept])+len(with[Unchanged]) > 0 && (stage == last || next == nil)) {
		next = append(next, with[Offline][:min(len(with[Offline]), left-len(next))]...)
	}
	switch {
	case len(next) == 0:
		return Wait, with[Offline]
	case with[Kept] == nil:
		return Send, next
	}
	return Soak, next
}
