package cli

import (
	"context"
	"encoding/json"
	"net/netip"
	"testing"
)

func TestAddressesOfTheLocalCluster(t *testing.T) {
	var c localCluster
	if err := json.Unmarshal([]byte(`{"node": 1, "nodes": [
		{"id": 1, "summary": {"http": "[::]:1", "kafka": "127.0.0.1:9"}},
		{"id": 2, "address": "peer:9601", "summary": {"http": "0.0.0.0:2"}},
		{"id": 3, "address": "192.0.2.3:9601", "summary": {"http": "127.0.0.1:3"}},
		{"id": 4, "address": "192.0.2.1:9602", "summary": {"http": "127.0.0.1:4"}}]}`), &c); err != nil {
		t.Fatal(err)
	}
	hosts := map[string][]netip.Addr{"own": {netip.MustParseAddr("192.0.2.1")}, "peer": {netip.MustParseAddr("192.0.2.2")}}
	m := machineNetwork{hosts["own"], func(_ context.Context, host string) ([]netip.Addr, error) { return hosts[host], nil }}
	for address, want := range map[string]bool{
		"127.0.0.1:1": true, "own:1": true, "192.0.2.2:2": true, "unknown:2,peer:2": true, "127.0.0.1:4": true,
		"peer:1": false, "unknown:1": false, "127.0.0.1:2": false, "127.0.0.1:3": false, "127.0.0.2:4": false, "127.0.0.1:9": false,
	} {
		if got := c.serves(t.Context(), m, givenAddress{flag: "http", text: address}); got != want {
			t.Errorf("%s: %v, want %v", address, got, want)
		}
	}
}
