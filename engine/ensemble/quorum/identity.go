package quorum

import (
	"encoding/json"
	"fmt"
	"slices"
)

// PathIdentity is the znode that holds the ensemble's id. The id is not stored in the znode with
// the member list (PathRoster), because older builds would drop an unknown field when they rewrite
// that znode. They leave unknown znodes alone.
const PathIdentity = "/cairn/ensemble"

// Identity distinguishes one ensemble from another. Server ids and raft ids cannot do that, because
// every ensemble starts with the same ids.
type Identity struct {
	// ID is generated randomly at bootstrap, and again when the ensemble is recovered from a single
	// server's disk.
	ID string `json:"id"`
	// Was lists the ids that the ensemble had before each recovery, newest first. A node that still
	// has such an id abandons its log and rejoins as a new member.
	Was []string `json:"was,omitempty"`
	// Ends has, for ids in Was, the index of the last entry that the recovery has kept.
	Ends map[string]uint64 `json:"ends,omitempty"`
	Origin
}

// Origin has the defaults of the release that bootstrapped an ensemble, where earlier releases differ.
type Origin struct {
	// HTTPData means that the HTTP ports have served data since the ensemble was bootstrapped. In any
	// other ensemble, they may have been opened on the assumption that they serve none.
	HTTPData bool `json:"http_data,omitempty"`
	// NetworkRule means that clients on other machines have needed a login since then.
	NetworkRule bool `json:"network_rule,omitempty"`
}

// wasMax limits the number of previous ids that are kept.
const wasMax = 16

// ParseIdentity parses the data of the PathIdentity znode.
func ParseIdentity(data []byte) (Identity, error) {
	var i Identity
	if err := json.Unmarshal(data, &i); err != nil {
		return i, fmt.Errorf("parse the cluster's identity in %s: %w", PathIdentity, err)
	}
	return i, nil
}

// Marshal encodes the identity as znode data.
func (i Identity) Marshal() []byte {
	b, err := json.Marshal(i)
	if err != nil {
		panic(err) // cannot fail: strings only
	}
	return b
}

// Renamed returns the identity that the ensemble has after it is recovered from a single server's
// data. The argument becomes the new ID, and the old ID is added to Was.
func (i Identity) Renamed(id string) Identity {
	if i.ID == "" {
		return Identity{ID: id}
	}
	was := slices.Insert(slices.Clone(i.Was), 0, i.ID)
	was, ends := was[:min(len(was), wasMax)], map[string]uint64{}
	for _, old := range was {
		ends[old] = i.Ends[old]
	}
	return Identity{ID: id, Was: was, Ends: ends, Origin: i.Origin}
}

// Has reports whether id is the ensemble's current id or an id that it had before a recovery.
func (i Identity) Has(id string) bool { return id != "" && (id == i.ID || slices.Contains(i.Was, id)) }
