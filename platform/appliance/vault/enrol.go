package vault

import (
	"encoding/pem"
	"maps"
	"slices"

	"cairn/platform/appliance/claim"
	"cairn/platform/appliance/status"
	"cairn/platform/appliance/tang"
)

const (
	// peersMax limits the keys and the slots of one machine, so that its record fits.
	peersMax = 64
	// AddressesMax limits the stored addresses of each peer.
	AddressesMax = 4
)

// Enrol stores the keys and slots that an unlocked machine must have in a cluster, and no others.
func (v *Vault) Enrol(self int32, roster status.Roster) error {
	return v.change(func(r *Record) (err error) {
		r.Keys, r.Slots = plan(*r, v.cipher != "", self, roster)
		for node, k := range r.Keys {
			if k.Private == nil && err == nil {
				k.Key, err = tang.NewKey()
				r.Keys[node] = k
			}
		}
		for node, s := range r.Slots {
			if s.JWE != "" {
				continue
			}
			if jwe, invalid := tang.Bind(s.Public, v.Key()); invalid != nil {
				delete(r.Slots, node) // one peer's unusable key must not delay a revocation
			} else {
				s.JWE = jwe
				r.Slots[node] = s
			}
		}
		return err
	})
}

// plan returns new maps, in which a key that is yet to be generated has no private part, and a slot that
// is yet to be bound has no JWE.
//
//   - A machine has a key for each encrypted member. Each pair has its own, so that deleting it affects
//     no third machine.
//   - An encrypted machine has a slot for each key that a member has published for it.
//   - Both stay while a member has published nothing, and go when the node is no longer a member.
//   - A machine that is not a member changes nothing, because the roster may be another cluster's.
func plan(r Record, encrypted bool, self int32, roster status.Roster) (map[int32]Key, map[int32]Slot) {
	if !slices.Contains(roster.Members, self) {
		return maps.Clone(r.Keys), maps.Clone(r.Slots)
	}
	keys, slots := map[int32]Key{}, map[int32]Slot{}
	for _, node := range roster.Members {
		if node == self {
			continue
		}
		key, hasKey := r.Keys[node]
		slot, hasSlot := r.Slots[node]
		if peer, published := roster.Machines[node]; published {
			hasKey, hasSlot = peer.Cipher != "", encrypted && peer.Keys[self] != ""
			if key.Peer != peer.ID {
				key = Key{Peer: peer.ID}
			}
			if slot.Public != peer.Keys[self] {
				slot = Slot{Peer: peer.ID, Public: peer.Keys[self]}
			}
			if len(peer.Addresses) > 0 {
				slot.Addresses = peer.Addresses[:min(len(peer.Addresses), AddressesMax)]
			}
		}
		if hasKey && len(keys) < peersMax {
			keys[node] = key
		}
		if hasSlot && len(slots) < peersMax {
			slots[node] = slot
		}
	}
	return keys, slots
}

// Enrolment returns the public part of the record, without this machine's addresses.
func (v *Vault) Enrolment() status.Enrolment {
	r := v.Record()
	e := status.Enrolment{ID: r.ID, Cipher: v.cipher, TPM: r.TPM != nil, Keys: map[int32]string{}, Slots: map[int32]string{}}
	if certificate, _ := pem.Decode(r.Identity); certificate != nil {
		e.Fingerprint = claim.Fingerprint(certificate.Bytes)
	}
	for node, k := range r.Keys {
		e.Keys[node] = k.Public
	}
	for node, s := range r.Slots {
		e.Slots[node] = s.Public
	}
	return e
}
