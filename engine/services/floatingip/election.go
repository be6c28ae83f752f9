package floatingip

import (
	"encoding/json"
	"net"
	"net/netip"
	"slices"

	"cairn/engine/control/metastore"
	"cairn/engine/kafka/catalog"
)

// candidatesPath has a child, named by node ID, for each node that has offered to hold an address.
const candidatesPath = "/cairn/floating"

// macsMax limits candidate.MACs on a machine with many containers.
const macsMax = 16

// candidate is the data of such a child.
type candidate struct {
	Node    int32      `json:"node"`
	Address netip.Addr `json:"address"`
	// Epoch is the broker epoch for which the offer is valid, or 0 if it is withdrawn. So an offer
	// ends with the broker's registration: after a crash, a partition or a stalled disk.
	Epoch int64 `json:"epoch"`
	// MACs tell this node from a machine that uses the address by mistake.
	MACs []string `json:"macs"`
	// MQTT means that the node accepts MQTT clients at the address.
	MQTT bool `json:"mqtt"`
}

func (c candidate) live(metadata *catalog.Snapshot) bool {
	b := metadata.Broker(c.Node)
	return b != nil && b.Epoch == c.Epoch
}

// onAllInterfaces reports whether a listener at host:port also serves the floating address.
func onAllInterfaces(listen string) bool {
	host, _, _ := net.SplitHostPort(listen) // the configuration has validated it
	return host == "" || net.ParseIP(host).IsUnspecified()
}

func readCandidates(table *metastore.Table, address netip.Addr) (all []candidate) {
	for _, key := range table.Keys() {
		var c candidate
		if entry, _ := table.Get(key); json.Unmarshal(entry.Data, &c) == nil && c.Address == address {
			all = append(all, c)
		}
	}
	return all
}

// holderOf returns the node that should hold the address, or 0 if there is none.
func holderOf(all []candidate, metadata *catalog.Snapshot) int32 {
	var live, listening, preferred []int32
	for _, c := range all {
		if c.live(metadata) {
			if live = append(live, c.Node); c.MQTT {
				listening = append(listening, c.Node)
			}
		}
	}
	if listening != nil {
		live = listening
	}
	if t := metadata.Topic(catalog.MQTTTopic); t != nil && t.Partition(0) != nil {
		// During an election, the first live replica is the likely hub, which saves a second move.
		// A node with a stalled disk may stay registered, but leaves the ISR.
		p := t.Partition(0)
		inSync := slices.DeleteFunc(slices.Clone(p.Replicas), func(node int32) bool { return !slices.Contains(p.ISR, node) })
		preferred = slices.Concat([]int32{p.Leader}, inSync, p.Replicas)
	}
	slices.Sort(live)
	for _, node := range append(preferred, live...) {
		if slices.Contains(live, node) {
			return node
		}
	}
	return 0
}
