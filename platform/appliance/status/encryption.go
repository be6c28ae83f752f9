package status

import (
	"context"
	"maps"
	"net/netip"
	"slices"
)

// A locked machine serves these over HTTPS on port 9600, in place of its node.
const (
	Lock   = "/machine/lock"   // GET: a LockStatus
	Unlock = "/machine/unlock" // POST: an UnlockRequest
	// LockedName is the common name in that machine's certificate.
	LockedName = "locked cairn machine"
)

// LockStatus says why a machine is locked.
type LockStatus struct {
	Reasons []string `json:"reasons"`
}

// UnlockRequest opens a locked machine.
type UnlockRequest struct {
	RecoveryKey string `json:"recovery_key"`
}

// Encryption connects a machine's unlock keys to the cluster of its node.
type Encryption struct {
	// Enrolment returns what the machine has stored, and Problems what it has failed to store.
	Enrolment func() Enrolment
	Problems  func() []string
	// Enrol durably creates and deletes keys and slots. The roster must be current, and come from a quorum.
	Enrol func(self int32, r Roster) error
	// IsLocked asks another machine whether it is locked.
	IsLocked func(context.Context, Enrolment) bool

	// Convert restarts the node once that is safe. If commit is called before the node exits, the machine
	// then erases its data, encrypts its partition, and joins as a new node.
	Convert func(Conversion) (commit func() error, _ error)
	// Predecessor returns the node that ran here before a conversion, or 0 after ForgetPredecessor.
	Predecessor       func() int32
	ForgetPredecessor func() error
}

// Conversion is what a machine needs to rejoin its cluster with an encrypted partition.
type Conversion struct {
	Node        int32
	Secret      string
	Join        []string
	RecoveryKey string
	TPM         bool
}

// Enrolment is what a machine publishes in its cluster. It has no secret.
type Enrolment struct {
	// ID is random. It changes when the machine loses its keys.
	ID string `json:"id"`
	// Cipher is empty unless the data partition is encrypted.
	Cipher string `json:"cipher,omitempty"`
	TPM    bool   `json:"tpm,omitempty"`
	// RecoveryKeyID is a settings.RecoveryKey.ID. It is empty until the machine has checked its keyslots.
	RecoveryKeyID string `json:"recovery_key_id,omitempty"`
	// Fingerprint identifies the certificate that the machine presents while it is locked.
	Fingerprint string       `json:"fingerprint,omitempty"`
	Addresses   []netip.Addr `json:"addresses,omitempty"`
	// Keys has the public part of each key with which this machine unlocks another, by that node.
	Keys map[int32]string `json:"keys,omitempty"`
	// Slots has the public part of each key that unlocks this machine, by the node that holds it.
	Slots map[int32]string `json:"slots,omitempty"`
}

// Roster is a cluster's members, and the enrolments of present and former members.
type Roster struct {
	Members  []int32
	Machines map[int32]Enrolment
}

// Opens reports whether the first node has a key that unlocks the second.
func (r Roster) Opens(holder, node int32) bool {
	key := r.Machines[node].Slots[holder]
	return key != "" && key == r.Machines[holder].Keys[node]
}

// Unlockers returns the members that can unlock a node.
func (r Roster) Unlockers(node int32) (holders []int32) {
	for _, holder := range r.Members {
		if r.Opens(holder, node) {
			holders = append(holders, holder)
		}
	}
	return holders
}

// Unrevoked returns, for each former member, the members that have yet to delete their key for it, or
// the slot that its key opens.
func (r Roster) Unrevoked() map[int32][]int32 {
	pending := map[int32][]int32{}
	for _, member := range r.Members {
		related := map[int32]string{}
		maps.Copy(related, r.Machines[member].Keys)
		maps.Copy(related, r.Machines[member].Slots)
		for node := range related {
			if !slices.Contains(r.Members, node) {
				pending[node] = append(pending[node], member)
			}
		}
	}
	return pending
}
