package encryption

import (
	"context"
	"slices"

	"cairn/engine/ensemble/znode"
	"cairn/platform/appliance/status"
)

const exposedPath = znode.PathSecret + "/exposed"

// secrets has the fingerprints of the join secret and of the CAs.
type secrets struct {
	Join string   `json:"join"`
	CAs  []string `json:"cas"`
}

func (k *keeper) currentSecrets() (s secrets) {
	if secret, ok := k.env.Cluster.LastSecret(); ok {
		s.Join = secret.Mark()
	}
	for ca := k.env.Accounts.CA.Authority(); ca != nil; ca = ca.Next() {
		s.CAs = append(s.CAs, ca.Fingerprint())
	}
	return s
}

// noteExposure records the secrets while a member is known to have a plain disk. A member without an
// enrolment does not count, because it may be an encrypted machine that has just joined.
func (k *keeper) noteExposure(ctx context.Context, r status.Roster) error {
	predecessor := k.machine.Predecessor()
	plain := func(node int32) bool {
		e, enrolled := r.Machines[node]
		return node == predecessor || (enrolled && e.Cipher == "")
	}
	if !slices.ContainsFunc(r.Members, plain) {
		return nil
	}
	return k.exposed.Put(ctx, "", k.currentSecrets())
}

// exposure reports which of the current secrets a plain disk has held.
func (k *keeper) exposure() (join, ca bool) {
	all, _ := k.exposed.All() // without a quorum, nothing can be rotated anyway
	old, now := all[""], k.currentSecrets()
	inUse := func(fingerprint string) bool { return slices.Contains(now.CAs, fingerprint) }
	return old.Join != "" && old.Join == now.Join, slices.ContainsFunc(old.CAs, inUse)
}
