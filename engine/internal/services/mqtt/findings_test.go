package mqtt

import (
	"strings"
	"testing"

	"cairn/engine/doctor"
	"cairn/engine/internal/services/mqtt/server"
	"cairn/engine/internal/services/mqtt/state"
)

func TestEachCauseIsAFindingForADay(t *testing.T) {
	for cause := range state.Causes {
		if cause == state.DroppedDenied { // the ACLs work as intended
			continue
		}
		s := server.Status{Now: findingLifetime}
		s.Tallies[cause] = state.Tally{Count: 7, Name: "a\nb"}
		if found := tallyFindings(&s); len(found) != 1 || !strings.Contains(found[0].Text, " 7 ") || strings.ContainsAny(found[0].Text, "%\n") {
			t.Errorf("cause %d gives %+v", cause, found)
		}
		if s.Now++; tallyFindings(&s) != nil {
			t.Errorf("cause %d is reported for longer than a day", cause)
		}
	}
}

func TestAFullDiskIsBadOnlyWhileItIsFull(t *testing.T) {
	for full, want := range map[bool]doctor.Grade{true: doctor.Bad, false: doctor.Note} {
		s := server.Status{DiskFull: full}
		s.Tallies[state.RefusedDiskFull].Count = 1
		if got := tallyFindings(&s); len(got) != 1 || got[0].Grade != want {
			t.Errorf("full is %v: %+v", full, got)
		}
	}
}

func TestABlockedClientIsBadWhileItRetries(t *testing.T) {
	const name = "bridge: publish to a/b"
	for now, want := range map[state.Time]doctor.Grade{retryIntervalMax: doctor.Bad, retryIntervalMax + 1: doctor.Note} {
		s := server.Status{Now: now}
		s.Tallies[state.ClosedDenied] = state.Tally{Count: 1, Name: name}
		s.Tallies[state.RefusedDenied] = state.Tally{Count: 2, Name: "another", At: now}
		if got := tallyFindings(&s); len(got) != 1 || got[0].Grade != want || !strings.Contains(got[0].Text, name) {
			t.Errorf("after %d ms: %+v", now, got)
		}
	}
}
