package security

import (
	"slices"

	"cairn/engine/broker"
	"cairn/engine/control/doctor"
	"cairn/platform/discovery"
)

// A Kafka client that bootstraps on loopback needs no login there, but the metadata sends it to the
// other nodes, for which it is on another machine. This file detects such clients for doctor.

// addressesMax bounds the addresses in a report.
const addressesMax = 32

func ownAddresses() (own []string) {
	for _, a := range discovery.OwnAddresses() {
		if !a.IsLoopback() && len(own) < addressesMax {
			own = append(own, a.String())
		}
	}
	return own
}

func (s *Service) refusedAddresses() []string {
	if b := s.servers.Load().broker; b != nil {
		return broker.ServerOf(b).RefusedAddresses()
	}
	return nil
}

// memberRefusals returns, for each member, the nodes that refuse a client on the member's machine. An
// address that both nodes have, such as that of Docker's bridge, identifies no machine.
func memberRefusals(nodes []Node) (all []doctor.MemberRefusal) {
	for _, member := range nodes {
		refusal := doctor.MemberRefusal{Member: member.ID}
		for _, n := range nodes {
			isMembers := func(address string) bool {
				return slices.Contains(member.report.Addresses, address) && !slices.Contains(n.report.Addresses, address)
			}
			if i := slices.IndexFunc(n.report.RefusedAddresses, isMembers); i >= 0 {
				refusal.Address = n.report.RefusedAddresses[i]
				refusal.By = append(refusal.By, n.ID)
			}
		}
		if len(refusal.By) > 0 {
			all = append(all, refusal)
		}
	}
	return all
}
