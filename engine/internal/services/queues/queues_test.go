package queues

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"cairn/engine/broker"
	"cairn/engine/doctor"
)

func TestFindingsAreSummedAndBounded(t *testing.T) {
	reports := []broker.ShareReport{{Group: "0", Topic: "jobs"}, {Group: "0", Topic: "jobs", Skipped: 1}, {Group: "w", Topic: "jobs", Exhausted: 2, StateError: "no coordinator"}}
	for i := range 100 {
		reports = append(reports, broker.ShareReport{Group: fmt.Sprint(i, strings.Repeat("\x1b", 30_000)), Topic: "jobs", Rejected: 1})
	}
	found := findings(1, append(reports, broker.ShareReport{Group: "w", Topic: "jobs", Partition: 1, Exhausted: 3, Expired: 1, BlockedBy: "\x1b", DeadLetterError: "no topic"}))
	var codes []doctor.Code
	for _, f := range found {
		if codes = append(codes, f.Code); len(f.Text) > 1000 || strings.Contains(f.Text, "\x1b") {
			t.Errorf("%q", f.Text)
		}
	}
	want := []doctor.Code{codeState, codeDeadLetters, codeBlocked, codeExpired, codeExhausted, codeSkipped, codeRejected, codeUnlisted}
	if !slices.Equal(slices.Compact(codes), want) || len(found) != findingsMax+1 || found[4].Records != 5 || found[4].Subject != "node/1/group/w/jobs" {
		t.Errorf("%+v", found)
	}
}
