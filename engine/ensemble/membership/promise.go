package membership

import (
	"errors"
	"maps"
	"time"

	"cairn/engine/ensemble/quorum"
)

// This file detects a data directory that was rolled back, for example by a restored image, a copy,
// or an SD card that ignored a flush. The highest committed index that a member has acknowledged is
// called its promise.
//
//   - The leader periodically sends all members' promises to every member.
//   - Each member saves them with the next entries that it appends, which costs no flush.
//   - A starting node learns its own promise from the other members (compare.go). If its log ends
//     before that index, it reports the incident, and votes only for a log that has the index.
//
// Promises trail the log, so the comparison of logs does not rely on them.

// ErrForgot means that this node's log lacks entries that the node has acknowledged, because its
// directory was lost, replaced or rolled back. The node must not vote with this log.
var ErrForgot = errors.New("the raft log is missing entries that this node has acknowledged")

// promises holds the highest index that each member has acknowledged.
type promises struct {
	known   map[uint64]uint64 // the highest acknowledged index of each raft id
	next    time.Duration     // when the leader next sends these indexes to the members
	unsaved bool              // the known field has changed since it was appended to the log

	commits [2]uint64 // the highest index in the last two tables, the older first
	// indispensable means that so many voters had stopped acknowledging entries, as of the last
	// table, that nothing could be committed without this node.
	indispensable bool
}

// PromiseWait is how long a starting node waits for the response of a server whose log it does not
// need, because that server may know that this node's log was rolled back.
const PromiseWait = time.Second

// promisesMax limits the number of raft ids that are tracked, including former members.
const promisesMax = 4 * quorum.ServersMax

// Promises returns the highest committed index that each raft id has acknowledged. The leader sends
// this table to all members, so that they can later detect a member whose log was rolled back.
// Promises returns nil if no update is due.
//
// Uncommitted entries do not count, because the next leader may legitimately truncate them.
func (m *Members) Promises() map[uint64]uint64 {
	p := &m.promises
	if !m.raft.Ready || m.deps.Request == nil || m.raft.Alone() || m.raft.Now < p.next {
		return nil
	}
	p.next = m.raft.Now + m.cfg.Beat
	promises := map[uint64]uint64{}
	committed := m.raft.Log.Committed()
	m.raft.Log.Each(func(of Progress) {
		index := min(of.Match, committed)
		if index > 0 && len(promises) < quorum.ServersMax {
			promises[of.ID] = index
		}
	})
	m.Promise(promises)
	return promises
}

// Promise stores the highest index that each raft id has acknowledged, as reported by the leader. A
// restarting member later asks for its index, to check that its log was not rolled back.
func (m *Members) Promise(promises map[uint64]uint64) {
	p := &m.promises
	var commit uint64
	for id, index := range promises {
		if p.known == nil || len(p.known) > promisesMax {
			p.known = map[uint64]uint64{}
		}
		p.unsaved = p.unsaved || index > p.known[id]
		p.known[id], commit = max(p.known[id], index), max(commit, index)
	}
	voters, active := m.raft.Conf.Voters, 0
	for _, id := range voters {
		if id != m.raft.ID && p.known[id] >= p.commits[0] {
			active++
		}
	}
	joint := len(m.raft.Conf.VotersOutgoing) > 0
	p.indispensable = m.Comparison.over && !joint && m.raft.Votes() && active < quorum.Majority(len(voters))
	p.commits = [2]uint64{p.commits[1], commit}
}

// RecallPromises restores the table that UnsavedPromises returned before the restart.
func (c *Comparison) RecallPromises(saved map[uint64]uint64) { c.m.promises.known = saved }

// UnsavedPromises returns the promises of the current members if they have changed since the last
// call, and nil otherwise. The caller appends them to the log.
func (c *Comparison) UnsavedPromises() map[uint64]uint64 {
	p := &c.m.promises
	if !p.unsaved {
		return nil
	}
	p.unsaved = false
	current := maps.Clone(p.known)
	maps.DeleteFunc(current, func(id, _ uint64) bool { return id == c.m.raft.ID || !c.m.roster.Has(id) })
	return current
}

// of returns the promises of a server's raft ids.
func (p *promises) of(server uint64) map[uint64]uint64 {
	own := maps.Clone(p.known)
	maps.DeleteFunc(own, func(id, _ uint64) bool { return quorum.ServerOf(id) != server })
	return own
}
