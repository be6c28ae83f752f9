package formation

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"
)

// The bootstrap protocol. Machines that share a join secret bootstrap a cluster on their own once
// the expected number of machines is present. The protocol never creates two clusters, even if
// machines crash, are partitioned or never return, or if messages are lost.
//
// The machines must agree on a set: the list of the cluster's initial members. Each machine
// repeatedly sends its status (Status) to the others, after persisting the part that must survive
// a crash (Kept). A machine is free if it has not promised to join any set.
//
//  1. When enough free machines are present, the one with the lowest public key proposes a set and
//     promises to join it. The other machines in the set learn of it and make the same promise.
//  2. A machine commits to the set (Kept.Begun) when it learns that all machines in the set have
//     promised, or that another machine has committed.
//  3. Once a majority of the set's voters has committed, the cluster exists and its nodes start.
//     The voters are the first 1, 3 or 5 machines of the set.
//  4. A machine that times out before committing refuses the set permanently. When so many voters
//     have refused that the rest is not a majority, the set is dead. All its machines are then free
//     again, including those that had committed.
//
// A machine never both commits to and refuses a set, so a dead set never has a committed majority.
// A machine promises another set only after its first set is dead. Any two sets have a machine in
// common, so at most one set is alive. To guarantee that overlap, the expected number (--expect)
// must include all machines that are present at the start.
//
// Every set has a round number, which is higher than that of any set known to its proposer. A
// machine remembers only the highest round that it is done with (Kept.Floor), and implicitly
// refuses every set up to that round. This keeps the persisted state bounded.

// Timing of the bootstrap protocol.
const (
	// gatherTime is how long the expected number of machines must have been present before one of
	// them proposes the initial members. The delay lets more machines appear.
	gatherTime = 5 * time.Second
	// beginMax is how long a machine that has accepted a proposal for the cluster's initial members
	// waits for the other members to accept it too. After that, the machine refuses the proposal.
	beginMax = 60 * time.Second
	// freshMax is how long a machine counts as present after its last message.
	freshMax = 5 * time.Second
)

// Bootstrap is one machine's state in the bootstrap protocol. It is pure: the caller passes in
// monotonic time.
type Bootstrap struct {
	expect int
	entry  Entry // see UseList
	own    Machine
	at     string // this machine's configured address; if empty, the address that other machines report is used
	port   int
	kept   Kept
	seen   map[string]peerStatus // by machine key
	// when this machine accepted its current proposal of initial members, or else when the protocol
	// started
	since time.Duration
	// when the number of machines available for a new cluster last reached the expected number
	enough time.Duration
	there  bool // enough machines are currently available for a new cluster
}

// peerStatus is the latest status received from another machine.
type peerStatus struct {
	Status
	at      time.Duration
	address string
	there   time.Duration // when the machine last responded from the address in this struct
}

// NewBootstrap starts the bootstrap protocol, or resumes it from the persisted state in kept. If
// expect is 0, the machine only waits to join an existing cluster, unless UseList is called. The
// Machine argument describes this machine. The boolean argument is true if the operator configured
// this machine's address. Otherwise that address is replaced by the address at which other machines
// see this machine.
func NewBootstrap(expect int, own Machine, configured bool, port int, kept Kept, now time.Duration) *Bootstrap {
	f := &Bootstrap{expect: expect, own: own, port: port, kept: kept, seen: map[string]peerStatus{}, since: now}
	if configured {
		f.at = own.Address
	}
	return f
}

// Reached sets this machine's own address to the result of the given function, unless the machine
// already has a valid address. Normally a machine learns its address from the other machines. But a
// machine that bootstraps alone has no peers, and its network may come up only after it starts.
func (f *Bootstrap) Reached(address func() string) {
	if _, err := server(1, f.own.Address, false); err != nil {
		f.own.Address = address()
	}
}

// Kept returns the state to persist. It must be on disk before this machine sends its status (see
// Status) to any other machine.
func (f *Bootstrap) Kept() Kept {
	k := f.kept
	k.Dead = slices.Clone(k.Dead)
	return k
}

// Status returns the status to send to other machines.
func (f *Bootstrap) Status(now time.Duration) Status {
	s := Status{Kept: f.Kept(), Key: f.own.Key, Port: f.port, Expect: f.expect, Entry: f.entry, At: f.at}
	for _, h := range f.fresh(now) {
		if len(s.Others) < machinesMax {
			s.Others = append(s.Others, h.address)
		}
	}
	return s
}

// Receive stores the status received from another machine. The address is the one at which that
// machine was dialed, or from which its request came.
func (f *Bootstrap) Receive(now time.Duration, address string, s Status) {
	if s.Key == f.own.Key || s.Check() != nil || len(f.seen) >= machinesMax && f.seen[s.Key].Key == "" {
		return
	}
	address = cmp.Or(s.At, address)
	h := peerStatus{s, now, address, now}
	if old := f.seen[s.Key]; old.Key != "" && old.address != address && now-old.there <= freshMax {
		// The other machine responds at several addresses. Keep using the address that is already
		// known.
		h.address, h.there = old.address, old.there
	}
	f.seen[s.Key] = h
	if _, err := server(1, s.You, false); err == nil && f.at == "" {
		f.own.Address = s.You
	}
	for _, id := range s.Dead {
		f.markDead(id)
	}
	// The other machine has refused a proposal of initial members that this machine has not
	// accepted. Refuse that proposal too, so that it fails sooner and the machines that accepted it
	// can try another.
	if s.Refused && !s.Promised.is(f.kept.Promised) {
		f.kept.Floor = max(f.kept.Floor, s.Promised.Round)
	}
}

// fresh returns the machines that have sent a status recently, sorted by key.
func (f *Bootstrap) fresh(now time.Duration) []peerStatus {
	var all []peerStatus
	for _, h := range f.seen {
		if now-h.at <= freshMax {
			all = append(all, h)
		}
	}
	sort.Slice(all, func(i, j int) bool { return all[i].Key < all[j].Key })
	return all
}

// Outcome is the result of the bootstrap protocol. No field is set while it is still running.
type Outcome struct {
	Founded *Set     // the initial members, if this machine has bootstrapped a cluster
	Join    []string // a cluster already exists: ask to join at one of these addresses
}

// Step advances the protocol using the statuses received so far. If this machine proposes a set of
// initial members, the set gets the given id.
func (f *Bootstrap) Step(now time.Duration, id string) Outcome {
	if s := f.kept.Promised; s != nil {
		f.evaluate(now, s)
	}
	if s := f.kept.Promised; s != nil && f.kept.Begun {
		if s.majority(f.count(s, func(k *Kept) bool { return k.begun(s) })) {
			return Outcome{Founded: s}
		}
		// This machine has committed to a proposal of initial members, so it must not join another
		// cluster unless that proposal fails.
		return Outcome{}
	}
	if at := f.clusters(now); len(at) > 0 {
		f.kept.Refused = f.kept.Promised != nil
		return Outcome{Join: at}
	}
	if f.kept.Promised != nil {
		return Outcome{}
	}
	if s := f.offered(now); s != nil {
		f.promise(now, s)
	} else if s := f.proposal(now, id); s != nil {
		f.promise(now, s)
	}
	return Outcome{}
}

// evaluate handles the proposal of initial members that this machine has accepted (promised to
// join). Depending on the other machines' statuses, this machine keeps waiting, commits to the
// proposal, refuses it, or drops it because it can no longer reach a majority.
func (f *Bootstrap) evaluate(now time.Duration, s *Set) {
	k := &f.kept
	refused := func(k *Kept) bool { return k.refuses(s) }
	if slices.Contains(k.Dead, s.ID) || s.blocked(f.count(s, refused)) {
		f.markDead(s.ID)
		k.Promised, k.Begun, k.Refused, k.Floor = nil, false, false, max(k.Floor, s.Round)
		f.there = false
		return
	}
	if k.Begun || k.Refused {
		return
	}
	promised, begun, refuses := 0, false, false
	for _, m := range s.Machines {
		h := f.of(m.Key)
		if h == nil {
			continue
		}
		if h.Promised.is(s) && !h.Refused {
			promised++
		}
		begun = begun || h.begun(s)
		holds := h.Promised != nil && !h.Promised.is(s) && !h.Refused && h.Promised.beats(s)
		refuses = refuses || holds || h.refuses(s)
	}
	switch {
	case begun || promised == len(s.Machines):
		k.Begun = true
	case refuses || now-f.since >= beginMax:
		k.Refused = true
		f.evaluate(now, s)
	}
}

// of returns the last known persisted state of a machine, or nil if it is unknown.
func (f *Bootstrap) of(key string) *Kept {
	if key == f.own.Key {
		return &f.kept
	}
	if h, ok := f.seen[key]; ok {
		return &h.Kept
	}
	return nil
}

// count returns how many voters in the proposed initial membership s have a last known state that
// satisfies the predicate.
func (f *Bootstrap) count(s *Set, is func(*Kept) bool) (n int) {
	for _, m := range s.voters() {
		if k := f.of(m.Key); k != nil && is(k) {
			n++
		}
	}
	return n
}

// markDead notes that the proposal of initial members with the given id can never form a cluster.
func (f *Bootstrap) markDead(id string) {
	if slices.Contains(f.kept.Dead, id) || len(id) != 2*idBytes {
		return
	}
	dead := append(slices.Clone(f.kept.Dead), id)
	f.kept.Dead = dead[max(len(dead)-deadMax, 0):]
}

// clusters returns the addresses of machines in an existing cluster that this machine can join. It
// skips a new cluster that has no leader yet if this machine is one of its initial members, because
// that cluster is waiting for this machine to start, not to join.
func (f *Bootstrap) clusters(now time.Duration) (at []string) {
	for _, h := range f.fresh(now) {
		if h.Member && (h.Serves || !h.Promised.is(f.kept.Promised)) {
			at = append(at, h.address)
		}
	}
	return at
}

// offered returns another machine's proposal of initial members that this machine can accept, or
// nil. The proposal must include this machine, and at least one other machine must have accepted
// it. If there are several, Set.beats picks the winner.
func (f *Bootstrap) offered(now time.Duration) (best *Set) {
	for _, h := range f.fresh(now) {
		s := h.Promised
		if s == nil || h.Refused || h.Member || !s.has(f.own.Key) || f.kept.refuses(s) || slices.Contains(f.kept.Dead, s.ID) {
			continue
		}
		if f.expect == 0 && (f.entry.Size == 0 || !f.matchesList(&h.Status)) {
			continue
		}
		if best == nil || s.beats(best) {
			best = s
		}
	}
	return best
}

func (f *Bootstrap) promise(now time.Duration, s *Set) {
	f.kept.Promised, f.since = s, now
}

// proposal returns a new set of initial members, chosen from the machines that are present. It
// returns nil if this machine should not propose a set now.
func (f *Bootstrap) proposal(now time.Duration, id string) *Set {
	machines, enough := f.candidates(now)
	if enough && !f.there {
		f.enough = now
	}
	f.there = enough
	if len(machines) == 0 || machines[0].Key != f.own.Key || now-f.enough < gatherTime {
		return nil
	}
	if _, err := server(1, f.own.Address, false); err != nil {
		return nil // the network is not up yet
	}
	round := f.kept.Floor
	for _, h := range f.seen {
		round = max(round, h.Floor)
		if h.Promised != nil {
			round = max(round, h.Promised.Round)
		}
	}
	return &Set{ID: id, Round: round + 1, Machines: machines}
}

// candidates reports whether enough free machines are present for a cluster. If they can form only
// one cluster, it also returns the initial members. The first of those proposes the set.
func (f *Bootstrap) candidates(now time.Duration) (machines []Machine, enough bool) {
	if f.entry.Size > 0 {
		machines = f.listedMachines(now)
		return machines, len(machines) > 0
	}
	free := []Machine{f.own}
	for _, h := range f.fresh(now) {
		if h.free() && h.Expect == f.expect {
			free = append(free, Machine{h.Key, h.address})
		}
	}
	enough = f.expect > 0 && len(free) >= f.expect
	if !enough || len(free) >= 2*f.expect {
		return nil, enough
	}
	slices.SortFunc(free, func(a, b Machine) int { return cmp.Compare(a.Key, b.Key) })
	return free[:f.expect], true
}

// Waits describes what this machine is waiting for. The text is meant to follow "waiting for".
func (f *Bootstrap) Waits(now time.Duration) string {
	here, promised := map[string]string{}, f.kept.Promised
	var free, other []string
	for _, h := range f.fresh(now) {
		here[h.Key] = h.address
		switch {
		case h.free() && h.Expect == f.expect:
			free = append(free, h.address)
		case h.free():
			other = append(other, fmt.Sprintf("%s expects %d", h.address, h.Expect))
		}
	}
	switch n := len(free) + 1; {
	case promised != nil:
		var silent []string
		for _, m := range promised.Machines {
			if _, ok := here[m.Key]; !ok && m.Key != f.own.Key {
				silent = append(silent, m.Address)
			}
		}
		if len(silent) > 0 {
			return fmt.Sprintf("%s (unreachable); %d of %d machines are present", strings.Join(silent, " and "), len(promised.Machines)-len(silent), len(promised.Machines))
		}
		return fmt.Sprintf("all %d machines to agree; all are reachable", len(promised.Machines))
	case f.entry.Size > 0:
		return f.waitsForList(now)
	case f.expect == 0:
		return "a cluster with the same join secret" + withoutMulticast
	case len(other) > 0:
		return fmt.Sprintf("all machines to expect the same cluster size as this one (%d): %s", f.expect, strings.Join(other, ", "))
	case n >= 2*f.expect && n > 1:
		return fmt.Sprintf("the expected cluster size to be corrected: %d machines are present, at least twice the expected %d, so they could form two clusters", n, f.expect)
	case n < f.expect:
		return fmt.Sprintf("%d more of %d machines; found this machine and %s", f.expect-n, f.expect, cmp.Or(strings.Join(free, ", "), "no other"+withoutMulticast))
	default:
		return fmt.Sprintf("the bootstrap to begin: enough machines are present (found %d, expected %d), but they first wait a few seconds in case more appear", n, f.expect)
	}
}

const withoutMulticast = " (if the network drops multicast, put another machine's address into the setting join)"
