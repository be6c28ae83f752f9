package connect_test

import (
	"testing"
	"time"

	"cairn/engine/node/connecttest"
	"cairn/engine/services/connect"
	"cairn/engine/services/connect/task"
	"cairn/platform/clock"
)

// wantGrade fails unless the connector "a" has a finding with this code and grade after a delay.
func (r *rig) wantGrade(t *testing.T, after time.Duration, code task.Code, bad bool) {
	t.Helper()
	found, err := r.Runtime(1).FindingsAt(t.Context(), "a", clock.NewVirtual(time.Now().Add(after)))
	r.ok(err)
	for _, f := range found {
		if f.Code == code && f.Bad == bad {
			return
		}
	}
	t.Fatalf("after %v, want %s with bad=%v: %+v", after, code, bad, found)
}

func TestAPauseBecomesBadAfterADay(t *testing.T) {
	r := newRig(t, 1, nil)
	r.Create("a", "once", nil)
	r.next().Incident(task.Incident{Code: task.CodeDeliveryRepeated, Effect: task.Repeated, Records: 1})
	r.ok(r.Runtime(1).SetTarget(t.Context(), "a", connect.Paused))
	r.Await(1, "a", connecttest.In(connect.Paused))
	r.Await(1, "a", reports("delivery-repeated=1"))
	r.wantGrade(t, 0, task.CodeDeliveryRepeated, true)
	r.wantGrade(t, 23*time.Hour, "connector-paused", false)
	r.wantGrade(t, 25*time.Hour, "connector-paused", true)
}
