package cluster

import (
	"net/netip"
	"testing"

	"cairn/engine/control/bootstrap/formation"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/znode"
	"cairn/engine/link"
)

// addressed remembers where the link is to look for the others.
type addressed struct {
	Link
	peers link.Peers
}

func (a *addressed) SetPeers(p link.Peers) { a.peers = p }
func (a *addressed) SetEnsemble(string)    {}

// A node with several addresses is looked for at all of them, and clients are told the one that is
// on their own network.
func TestANodeWithSeveralAddresses(t *testing.T) {
	c, err := quorum.ParseConfig("server.1=192.0.2.1:9601:19601:participant\nserver.2=192.0.2.2:9601:19601:participant")
	if err != nil {
		t.Fatal(err)
	}
	l := &addressed{}
	e := &formation.Ensemble{NodeID: 1, Peers: map[uint64][]string{2: {"192.0.2.2:9601"}}, Admit: true, Servers: c}
	m := New(Config{NodeID: 1, Ensemble: e, State: State{Ensemble: e}}, Deps{Machine: &Machine{}, Link: l, Networks: func() []netip.Prefix { return nil }})
	m.SetEnsembleID("0123456789abcdef")
	m.addresses.apply(ensemble.Batch{Initial: true, Changes: []znode.Change{{
		Path: addressesPath + "/2", Kind: jute.EventNodeCreated, Data: []byte("198.51.100.2/24\n192.0.2.2/24\nnonsense\n2001:db8::2/64"),
	}}})
	if got := l.peers[2]; len(got) != 3 || got[0] != "192.0.2.2:9601" || got[1] != "198.51.100.2:9601" || got[2] != "[2001:db8::2]:9601" {
		t.Errorf("it is looked for at %v", got)
	}
	for came, want := range map[string]string{
		"198.51.100.1": "198.51.100.2", "192.0.2.1": "192.0.2.2", "::ffff:198.51.100.1": "198.51.100.2", "2001:db8::1": "2001:db8::2", "203.0.113.1": "192.0.2.2", "": "192.0.2.2",
	} {
		if got := m.PeerHost(2, came); got != want {
			t.Errorf("a client that came in at %q is told %q, want %q", came, got, want)
		}
	}
	m.addresses.apply(ensemble.Batch{Changes: []znode.Change{
		{Path: addressesPath + "/1", Kind: jute.EventNodeCreated, Data: []byte("172.17.0.1/16\n192.0.2.1/24")},
		{Path: addressesPath + "/2", Kind: jute.EventNodeDataChanged, Data: []byte("172.17.0.1/16\n198.51.100.2/24\n192.0.2.2/24\n2001:db8::2/64")},
	}})
	if got := m.PeerHost(2, "172.17.0.1"); got != "192.0.2.2" {
		t.Errorf("a client on the bridge to this machine's containers is told %q", got)
	}
	if got := m.addresses.best(1, []netip.Prefix{netip.MustParsePrefix("172.17.0.1/16"), netip.MustParsePrefix("203.0.113.1/24"), netip.MustParsePrefix("198.51.100.1/24")}); got.String() != "198.51.100.1" {
		t.Errorf("others are told to look for this node at %v", got)
	}
	moved, _ := c.Server(1)
	moved.Host = "192.0.2.2"
	if got := displaced(c, moved); len(got) != 1 || got[0] != "server.2=node-2.invalid:9601:19601:participant" {
		t.Errorf("who takes another one's address leaves %v", got)
	}
	m.onDiscovered("fedcba98", 2, "203.0.113.9:9601") // another cluster's
	if len(l.peers[2]) != 3 {
		t.Errorf("another cluster's node is taken for its own: %v", l.peers[2])
	}
	m.onDiscovered("01234567", 2, "203.0.113.2:9601")
	m.onDiscovered("", 0, "203.0.113.3:9601")
	if len(l.peers[2]) != 5 {
		t.Errorf("what the LAN says is not tried: %v", l.peers[2])
	}
}

func TestAnInvitationNamesTheCurrentAddress(t *testing.T) {
	servers := func(host string) quorum.Config {
		c, err := quorum.ParseConfig("server.1=" + host + ":9601:19601:participant")
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	e := &formation.Ensemble{NodeID: 1, Admit: true, Servers: servers("192.0.2.1")}
	networks := func() []netip.Prefix { return []netip.Prefix{netip.MustParsePrefix("192.0.2.9/24")} }
	m := New(Config{NodeID: 1, Ensemble: e, State: State{Ensemble: e}}, Deps{Machine: &Machine{}, Link: &addressed{}, Networks: networks})
	for configured, want := range map[string]string{
		"192.0.2.9":               "192.0.2.9:9601",
		"203.0.113.1":             "203.0.113.1:9601", // behind NAT
		"node-1" + quorum.Nowhere: "192.0.2.9:9601",   // another node took the address
	} {
		m.addresses.setServers(servers(configured), true)
		if got := m.currentAddress(); got != want {
			t.Errorf("configured as %s: got %s, want %s", configured, got, want)
		}
	}
}
