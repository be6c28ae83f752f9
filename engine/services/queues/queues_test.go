package queues

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"cairn/engine/broker"
	"cairn/engine/control/doctor"
)

func TestFindingsAreSummedAndBounded(t *testing.T) {
	reports := []broker.ShareReport{{Group: "0", Topic: "jobs"}, {Group: "0", Topic: "jobs", Skipped: 1}, {Group: "w", Topic: "jobs", Exhausted: 2, StateError: "no coordinator"}}
	for i := range 100 {
		reports = append(reports, broker.ShareReport{Group: fmt.Sprint(i, strings.Repeat("\x1b", 30_000)), Topic: "jobs", Skipped: 1})
	}
	found := findings(1, append(reports, broker.ShareReport{Group: "w", Topic: "jobs", Partition: 1, Exhausted: 3, Expired: 1, BlockedBy: "\x1b", DeadLetterError: "no topic"}))
	var codes []doctor.Code
	for _, f := range found {
		if codes = append(codes, f.Code); len(f.Text) > 1000 || strings.Contains(f.Text, "\x1b") {
			t.Errorf("%q", f.Text)
		}
	}
	want := []doctor.Code{codeState, codeDeadLetters, codeBlocked, codeExpired, codeExhausted, codeSkipped, codeUnlisted}
	if !slices.Equal(slices.Compact(codes), want) || len(found) != findingsMax+1 || found[4].Records != 5 || found[4].Subject != "group/w/jobs" || found[0].Subject != "node/1/group/w/jobs" {
		t.Errorf("%+v", found)
	}
}

func TestStallsAndLossesAreBad(t *testing.T) {
	for code, r := range map[doctor.Code]broker.ShareReport{
		codeNoWorkers: {Stalled: 1}, codeStalled: {Stalled: 1, Workers: 1}, codeExhausted: {Exhausted: 1}, codeRejected: {Rejected: 1},
		codeDeadLettered: {DeadLettered: 1}, codeExpired: {Expired: 1}, codeCompacted: {Compacted: 1}, codeSkipped: {Missed: 1, Skipped: 1},
	} {
		found := findings(1, []broker.ShareReport{{}, r})
		if len(found) != 1 || found[0].Code != code || found[0].Grade != doctor.Bad || strings.Contains(found[0].Text, "%!") {
			t.Errorf("%s: %+v", code, found)
		}
	}
}

func TestLossesHideNoStall(t *testing.T) {
	reports := []broker.ShareReport{{Group: "z", Stalled: 1}}
	for i := range findingsMax {
		reports = append(reports, broker.ShareReport{Group: fmt.Sprint(i), Rejected: 1})
	}
	if found := findings(1, reports); found[0].Code != codeNoWorkers || !found[findingsMax].Code.StandsFor(codeRejected) {
		t.Errorf("the first is %+v, and the last %+v", found[0], found[findingsMax])
	}
}
