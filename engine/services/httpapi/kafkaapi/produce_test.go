package kafkaapi

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/route"
)

func TestAConflictIsReportedOnlyIfNoFailedRecordMayBeStored(t *testing.T) {
	stored, rejected := records.Outcome{}, records.Outcome{Err: kerr.PolicyViolation}
	retried := records.Outcome{Err: kerr.PolicyViolation, Uncertain: true}
	for _, c := range []struct {
		outcomes []records.Outcome
		status   int32
		code     string
	}{
		{[]records.Outcome{rejected}, 409, "policy_violation"},
		{[]records.Outcome{rejected, stored}, 409, "partially_produced"},
		{[]records.Outcome{retried}, 503, "possibly_stored"},
		{[]records.Outcome{rejected, retried}, 503, "possibly_stored"},
		{[]records.Outcome{rejected, {Err: kerr.RequestTimedOut, Uncertain: true}}, 503, "possibly_stored"},
		{[]records.Outcome{retried, stored}, 503, "partially_produced"},
	} {
		if p := route.ProblemOf(produceProblem(c.outcomes, c.outcomes[0].Err)); p.Status != c.status || p.Code != c.code {
			t.Errorf("%+v: %+v", c, p)
		}
	}
}
