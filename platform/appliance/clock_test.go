package appliance

import (
	"slices"
	"testing"
	"time"

	"cairn/platform/appliance/timekeeping"
)

func TestOnlySynchronisedPeersGiveTheTime(t *testing.T) {
	nodes := []nodeClock{{Server: 1}, {Server: 2, AheadMs: 9000}, {Server: 3, Synchronised: true, AheadMs: -5000}}
	want := []timekeeping.Sample{{Server: "node 3", Offset: -5 * time.Second, Error: peerError}}
	if got := synchronisedPeers(nodes); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	nodes[0].Synchronised = true
	if got := synchronisedPeers(nodes); got != nil {
		t.Errorf("a trusted clock follows %v", got)
	}
}
