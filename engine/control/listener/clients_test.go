package listener

import (
	"fmt"
	"slices"
	"testing"

	"cairn/engine/auth/policy"
)

func TestConnectedClientsAreListedByID(t *testing.T) {
	connected, gone := policy.Identity{Address: "a"}, policy.Identity{Address: "b"}
	clients := []policy.Client{{Identity: connected, Connections: 3}, {Identity: gone}}
	var got []string
	for _, c := range splitByID(clients, map[policy.Identity][]string{connected: {"sub1", "", ""}}) {
		got = append(got, fmt.Sprintf("%s/%s/%d", c.Address, c.ID, c.Connections))
	}
	if want := []string{"a//2", "a/sub1/1", "b//0"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
