package quorum

import (
	"encoding/json"
	"fmt"
	"slices"
)

// Roster maps each server to its raft id and to the random name that identifies its data directory
// (its disk). It is stored in the tree (PathRoster), so all nodes have the same roster.
//
// A raft id is never reused with another directory. The entries acknowledged under an id are in one
// directory, and a server with a different directory would vote as if it had never acknowledged
// them. Such a server gets a new id, and the old id is removed.
type Roster struct {
	// Given counts the raft ids assigned since bootstrap. The next id has Given+1 in its high 32
	// bits (see RaftID).
	Given   uint32   `json:"given"`
	Members []Member `json:"members"`
	// Founders and BootstrapLearners are the raft ids of the initial voters and learners. Every
	// node that starts with an empty log starts from this membership.
	Founders          []uint64 `json:"founders"`
	BootstrapLearners []uint64 `json:"founding_learners,omitempty"`
	// Changed reports whether the configuration was modified since bootstrap.
	Changed bool `json:"changed,omitempty"`
}

// Member holds one server's raft id and the name of its data directory, in a Roster.
type Member struct {
	Server uint64 `json:"server"`
	Raft   uint64 `json:"raft"`
	// Disk is the random name that identifies the data directory that uses the raft id. It is empty
	// until a node reports that it uses the id.
	Disk string `json:"disk,omitempty"`
	// LeftMs is the leader's timestamp of the server's removal from the configuration, or 0 for a
	// current member. A removed server remains an observer for a grace period, so that its clients
	// have time to move.
	LeftMs int64 `json:"left_ms,omitempty"`
	// Line is the last configuration line of a removed server. It gives the server's address during
	// the grace period.
	Line string `json:"line,omitempty"`
	// Observes means that an operator made the server an observer, so it is never promoted
	// automatically.
	Observes bool `json:"observes,omitempty"`
}

// PathRoster is the znode that holds the Roster, the table of each server's raft id and data
// directory.
const PathRoster = "/cairn/members"

// RaftID combines a server id (low 32 bits) and an incarnation (high 32 bits) into a raft id. The
// incarnation makes the id unique each time a server joins with an empty data directory. An
// ensemble's initial members have incarnation 0.
func RaftID(server uint64, incarnation uint32) uint64 {
	return uint64(incarnation)<<32 | server&0xffffffff
}

// ServerOf returns the server id in a raft id.
func ServerOf(raft uint64) uint64 { return raft & 0xffffffff }

// IncarnationOf returns the high 32 bits of a raft id: 0 for an initial member, and a unique number
// for each id assigned later.
func IncarnationOf(raft uint64) uint32 { return uint32(raft >> 32) }

// Found returns the Roster (each server's raft id and data directory) with which a new ensemble
// bootstraps. The disks argument maps server ids to the names of their data directories, where
// those are known.
func Found(voters, learners []uint64, disks map[uint64]string) Roster {
	r := Roster{Founders: voters, BootstrapLearners: learners}
	for _, id := range slices.Concat(voters, learners) {
		r.Members = append(r.Members, Member{Server: ServerOf(id), Raft: id, Disk: disks[ServerOf(id)]})
	}
	r.sort()
	return r
}

// ParseRoster parses the data of the PathRoster znode.
func ParseRoster(data []byte) (Roster, error) {
	var r Roster
	if err := json.Unmarshal(data, &r); err != nil {
		return r, fmt.Errorf("parse the member list in %s: %w", PathRoster, err)
	}
	return r, nil
}

// Marshal encodes the roster as znode data.
func (r Roster) Marshal() []byte {
	b, err := json.Marshal(r)
	if err != nil {
		panic(err) // cannot fail: numbers and strings only
	}
	return b
}

func (r *Roster) sort() {
	slices.SortFunc(r.Members, func(a, b Member) int { return int(int64(a.Server) - int64(b.Server)) })
}

// Clone returns a copy whose members can be modified.
func (r Roster) Clone() Roster {
	r.Members = slices.Clone(r.Members)
	return r
}

// Member returns a server's entry, with its raft id and data directory.
func (r Roster) Member(server uint64) (Member, bool) {
	for _, m := range r.Members {
		if m.Server == server {
			return m, true
		}
	}
	return Member{}, false
}

// Has reports whether the given raft id is the current id of a server.
func (r Roster) Has(raft uint64) bool {
	m, ok := r.Member(ServerOf(raft))
	return ok && m.Raft == raft
}

func (r *Roster) set(m Member) {
	for i := range r.Members {
		if r.Members[i].Server == m.Server {
			r.Members[i] = m
			return
		}
	}
	r.Members = append(r.Members, m)
	r.sort()
}

// give assigns a new raft id for a server.
func (r *Roster) give(server uint64) uint64 {
	r.Given++
	return RaftID(server, r.Given)
}

// Follow returns the roster updated for a change from the old configuration (the first argument) to
// the new configuration c. New servers get a raft id. Removed servers start the grace period during
// which they remain observers.
func (r Roster) Follow(was, c Config, nowMs int64) Roster {
	r = r.Clone()
	r.Changed = true
	for _, s := range c.Servers {
		m, ok := r.Member(uint64(s.ID))
		if !ok {
			m = Member{Server: uint64(s.ID)}
			m.Raft = r.give(m.Server)
		}
		m.LeftMs, m.Line = 0, ""
		r.set(m)
	}
	for _, m := range r.Members {
		if _, ok := c.Server(int64(m.Server)); !ok && m.LeftMs == 0 {
			m.LeftMs = max(nowMs, 1)
			if s, ok := was.Server(int64(m.Server)); ok {
				m.Line = s.Text()
			}
			r.set(m)
		}
	}
	return r
}

// Apply returns the roster updated for an operator's change from the old configuration (the first
// argument) to the new configuration c. It sets Member.Observes, which prevents automatic
// promotion, for servers that the operator made observers. It clears that field for voters.
func (r Roster) Apply(was, c Config) Roster {
	r = r.Clone()
	for i := range r.Members {
		m := &r.Members[i]
		s, ok := c.Server(int64(m.Server))
		before, known := was.Server(int64(m.Server))
		if ok && (!s.Observer || !known || !before.Observer) {
			m.Observes = s.Observer
		}
	}
	return r
}

// WithLeavers returns c plus the servers that were removed recently and still run as observers
// while their clients move away.
func (r Roster) WithLeavers(c Config) Config {
	c.Servers = slices.Clone(c.Servers)
	for _, m := range r.Members {
		if m.LeftMs == 0 {
			continue
		}
		if s, err := ParseServer(int64(m.Server), m.Line, true); err == nil {
			c.Servers = append(c.Servers, s)
		}
	}
	return c
}

// Claim returns the roster with the named data directory (disk) recorded as the owner of a raft id.
// It returns false if the id is unknown or already claimed.
func (r Roster) Claim(raft uint64, disk string) (Roster, bool) {
	m, ok := r.Member(ServerOf(raft))
	if !ok || m.Raft != raft || m.Disk != "" || disk == "" {
		return r, false
	}
	r = r.Clone()
	m.Disk = disk
	r.set(m)
	return r, true
}

// Replace returns the roster with a new raft id for a server that has a new data directory.
func (r Roster) Replace(server uint64, disk string) Roster {
	r = r.Clone()
	m, _ := r.Member(server)
	m.Server, m.Disk = server, disk
	m.Raft = r.give(server)
	r.set(m)
	return r
}

// Alone returns the roster for an ensemble that is recovered from a single server's data. Every
// configured server gets a new raft id that no data directory has claimed yet.
func (r Roster) Alone(c Config) Roster {
	next := Roster{Given: r.Given, Changed: true, Founders: r.Founders, BootstrapLearners: r.BootstrapLearners}
	for _, s := range c.Servers {
		m := Member{Server: uint64(s.ID)}
		m.Raft = next.give(m.Server)
		next.set(m)
	}
	return next
}

// Forget drops the entries of the servers that were removed from the configuration at or before the
// time leftMs, and reports whether there were any.
func (r Roster) Forget(leftMs int64) (Roster, bool) {
	gone := func(m Member) bool { return m.LeftMs != 0 && m.LeftMs <= leftMs }
	if !slices.ContainsFunc(r.Members, gone) {
		return r, false
	}
	r = r.Clone()
	r.Members = slices.DeleteFunc(r.Members, gone)
	return r, true
}
