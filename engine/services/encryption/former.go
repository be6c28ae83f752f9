package encryption

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"cairn/engine/servicekit/route"
	"cairn/platform/appliance/status"
)

// A removed machine keeps its keys. That is harmless once the others have deleted the slots that those
// keys open. A stolen machine deletes nothing, so the enrolments of such a pair stay in the tree until
// the owner has erased one of the two.

// sharesKeys reports whether a node can unlock another machine, or be unlocked by one.
func sharesKeys(r status.Roster, node int32) bool {
	for other := range r.Machines {
		if r.Opens(node, other) || r.Opens(other, node) {
			return true
		}
	}
	return false
}

// unrevoked adds the former members that can unlock each other to status.Roster.Unrevoked.
func unrevoked(r status.Roster) map[int32][]int32 {
	pending := r.Unrevoked()
	former := slices.DeleteFunc(slices.Sorted(maps.Keys(r.Machines)), func(node int32) bool { return slices.Contains(r.Members, node) })
	for _, node := range former {
		for _, holder := range former {
			if r.Opens(holder, node) {
				pending[node] = append(pending[node], holder)
			}
		}
	}
	return pending
}

type nodePath struct {
	ID int32 `path:"id"`
}

func (k *keeper) forget(ctx context.Context, in *nodePath) (route.None, error) {
	if slices.Contains(*k.members.Load(), in.ID) {
		return route.None{}, route.Errorf(http.StatusConflict, "still_member", "node %d is still in the cluster, and deletes its keys once it is online", in.ID)
	}
	_, err := k.machines.Delete(ctx, strconv.Itoa(int(in.ID)))
	return route.None{}, route.ChangeProblem(err)
}
