package encryption

import (
	"fmt"
	"testing"

	"cairn/platform/appliance/status"
)

// Node 2 was stolen. Node 3 was removed while it was offline, and node 4 before the theft.
func TestARemovedMachineKeepsAnEvictionIncomplete(t *testing.T) {
	r := status.Roster{Members: []int32{1}, Machines: map[int32]status.Enrolment{
		1: {}, 2: {Slots: map[int32]string{1: "a", 3: "b"}}, 3: {Keys: map[int32]string{2: "b"}}, 4: {Keys: map[int32]string{2: "c"}},
	}}
	if got := fmt.Sprint(describe(1, r, nil).Revocations, sharesKeys(r, 2), sharesKeys(r, 3), sharesKeys(r, 4)); got != "[{2 [3]}] true true false" {
		t.Error(got)
	}
	delete(r.Machines, 3)
	if len(unrevoked(r)) > 0 || sharesKeys(r, 2) {
		t.Error("the eviction stays incomplete after the owner has erased node 3")
	}
}
