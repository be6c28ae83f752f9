package server

import (
	"testing"

	"cairn/configs"
)

func TestOnlyListedNodesBootstrap(t *testing.T) {
	three := configs.AddressList{"a.lan:9601", "B.lan:9601", "c.lan:9601"}
	for _, c := range []struct {
		advertise string
		join      configs.AddressList
		want      int
	}{
		{"a.lan:9601", three, 3},
		{"b.LAN:9601", three, 3},
		{"d.lan:9601", three, 0},
		{"a.lan:19601", three, 0},
		{"d.lan:9601", three[:1], 3},
		{"", three, 3},
	} {
		if got := expected(&configs.Config{LinkAdvertise: c.advertise, Join: c.join, Expect: 3}); got != c.want {
			t.Errorf("link-advertise %q, join %v: expects %d nodes, want %d", c.advertise, c.join, got, c.want)
		}
	}
}
