package nodeconfig

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"cairn/cmd/cairn/cli/clitest"
)

func TestANodeFindsItsOwnPlace(t *testing.T) {
	names := map[string]string{"a": "192.0.2.1", "here": "192.0.2.2", "b": "192.0.2.3", "debian": "127.0.1.1"}
	for _, test := range []struct {
		name      string
		listen    string
		addresses string
		stored    int
		pod       string
		want      int
		missing   string
		err       string
	}{
		{name: "by its address", listen: ":9601", addresses: "a:9601 here:9601 b:9601", want: 2},
		{name: "by its port", listen: "127.0.0.1:3", addresses: "127.0.0.1:1 127.0.0.1:2 127.0.0.1:3", want: 3},
		{name: "a name in Debian's /etc/hosts", listen: ":9601", addresses: "a:9601 debian:9601", want: 2},
		{name: "other loopback addresses", listen: ":9601", addresses: "127.0.0.1:9601 127.0.0.2:9601", want: 1},
		{name: "no address yet", listen: ":9601", addresses: "a:9601 b:9601", missing: "a network interface to get one of the join addresses (a:9601, b:9601)"},
		{name: "no names yet", listen: ":9601", addresses: "a:9601 later:9601", missing: "DNS to resolve later:9601"},
		{name: "two of them", listen: ":9601", addresses: "here:9601 127.0.0.1:9601", err: "select one with --node, from 1 to 2"},
		{name: "another port", listen: ":9602", addresses: "here:9601", missing: "port 9602"},
		{name: "data, and no names yet", listen: ":9601", addresses: "later:9601 later2:9601", stored: 2, want: 2},
		{name: "data, and another address", listen: ":9601", addresses: "a:9601 b:9601", stored: 2, want: 2},
		{name: "data, and all on one machine", listen: ":9601", addresses: "here:9601 127.0.0.1:9601", stored: 2, want: 2},
		{name: "data of another node", listen: ":9601", addresses: "a:9601 here:9601", stored: 1, err: "the data directory belongs to node 1, but this machine's address is entry 2 of join"},
		{name: "a pod without DNS", listen: ":9601", addresses: "c-0.nodes:9601 c-1.nodes:9601 c-10.nodes:9601", pod: "c-1", want: 2},
		{name: "a pod with another pod's old address", listen: ":9601", addresses: "here:9601 c-1.nodes:9601", pod: "c-1", stored: 2, want: 2},
		{name: "a pod with another pod's volume", listen: ":9601", addresses: "c-0.nodes:9601 c-1.nodes:9601", pod: "c-1", stored: 1, err: "belongs to node 1"},
		{name: "a pod that is listed by address", listen: ":9601", addresses: "a:9601 here:9601", pod: "c-1", want: 2},
		{name: "data of more nodes", listen: ":9601", addresses: "a:9601 here:9601", stored: 3, err: "join lists only 2 nodes"},
	} {
		p := joinMatcher{addresses: strings.Fields(test.addresses), listen: test.listen, stored: test.stored, pod: test.pod,
			own: func() []netip.Addr {
				return []netip.Addr{netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("127.0.0.1")}
			},
			lookup: func(_ context.Context, host string) ([]netip.Addr, error) {
				if text := names[host]; text != "" {
					host = text
				}
				a, err := netip.ParseAddr(host)
				return []netip.Addr{a}, errors.Join(err)
			}}
		got, missing, err := p.position(t.Context())
		if got != test.want || (missing != "") != (test.missing != "") || !strings.Contains(missing, test.missing) ||
			(err != nil) != (test.err != "") || err != nil && !strings.Contains(err.Error(), test.err) {
			t.Errorf("%s: %d, missing %q, %v", test.name, got, missing, err)
		}
	}
}

// A machine whose own name stands for loopback listens where the others reach it, if it is told to
// open the network's interfaces.
func TestWhereANodeListensForTheOthers(t *testing.T) {
	p := joinMatcher{pod: "c-1", lookup: func(_ context.Context, host string) ([]netip.Addr, error) {
		a, ok := map[string]string{"debian": "127.0.1.1", "lan": "192.0.2.1"}[host]
		if !ok {
			return nil, errors.New("not known yet")
		}
		return []netip.Addr{netip.MustParseAddr(a)}, nil
	}}
	for _, test := range []struct {
		own  string
		lan  bool
		want string
		warn bool
	}{
		{"debian:9601", true, ":9601", false},
		{"debian:9601", false, "debian:9601", true},
		{"lan:9601", true, "lan:9601", false},
		{"c-1.nodes:9601", true, ":9601", false},
		{"c-1.nodes:9601", false, "c-1.nodes:9601", false},
		{"later:9601", true, "later:9601", false},
		{"localhost:9601", true, "localhost:9601", false},
		{"127.0.0.2:9601", true, "127.0.0.2:9601", false},
	} {
		logs := &clitest.Output{}
		got := p.linkListen(t.Context(), test.own, test.lan, slog.New(slog.NewTextHandler(logs, nil)))
		if got != test.want || (logs.String() != "") != test.warn {
			t.Errorf("%+v: %s, %s", test, got, logs)
		}
	}
}
