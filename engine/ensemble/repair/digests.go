package repair

import (
	"slices"
	"time"
)

// DigestEvery is the number of log entries between comparisons of the nodes' tree digests
// (checksums of the whole tree). It counts entries rather than zxids, because nodes whose trees
// have diverged still have the same log but may have different zxids.
const DigestEvery = 1024

// digestsKept is how many tree digests a node remembers. A node that lags behind the leader by more
// digests than that is left out of the comparison.
const digestsKept = 64

// digestDue reports whether a digest is taken after applying the entry at index.
func digestDue(index uint64) bool { return index%DigestEvery == 0 }

// slot returns the position, in the ring buffers of digests and comparisons, for a raft index. A
// newer index overwrites an older index at the same position.
func slot(index uint64) uint64 { return index / DigestEvery % digestsKept }

// digests holds the most recent digests (checksums) of this node's tree. The zero value is empty.
type digests struct {
	notes [digestsKept]struct{ index, digest uint64 }
	last  uint64 // raft index of the newest digest
}

// note records the digest at an index for which digestDue is true.
func (d *digests) note(index, digest uint64) {
	n := &d.notes[slot(index)]
	n.index, n.digest = index, digest
	d.last = index
}

// latest returns the most recently recorded digest.
func (d *digests) latest() (index, digest uint64, ok bool) {
	digest, ok = d.at(d.last)
	return d.last, digest, ok
}

// at returns the digest at index, if it was recorded and has not been overwritten.
func (d *digests) at(index uint64) (digest uint64, ok bool) {
	n := &d.notes[slot(index)]
	return n.digest, index != 0 && n.index == index
}

// poll collects the tree digests that the members report to the leader. A digest that a majority of
// the voters report is taken as correct. If no majority agrees, for example because voters are
// offline, the leader's digest is taken as correct, since repairs use the leader's snapshot. The
// zero value is empty.
type poll struct {
	comparisons [digestsKept]comparison
	open        bool // at least one comparison is open
}

// comparison holds the tree digests that the members have reported for one raft index.
type comparison struct {
	index    uint64
	since    time.Duration
	digests  map[uint64]uint64 // server → digest
	notified []uint64          // servers already reported as diverged
	right    uint64
	decided  bool
	open     bool // still undecided, or has reports that poll.step has not seen
}

// PollWait is how long a comparison of tree digests waits for the remaining voters if no majority
// agrees yet. It is long enough for a node to restart.
const PollWait = 10 * time.Second

// record stores the tree digest that a member, possibly the leader itself, has reported. The index
// must be a multiple of DigestEvery.
func (p *poll) record(now time.Duration, index, server, digest uint64) {
	q := &p.comparisons[slot(index)]
	if index < q.index {
		return
	}
	if index > q.index {
		*q = comparison{index: index, since: now, digests: make(map[uint64]uint64)}
	}
	q.digests[server] = digest
	q.open, p.open = true, true
}

// Finding identifies a server whose tree has diverged at Index. Right is the correct digest.
type Finding struct{ Server, Index, Right uint64 }

// step returns the servers whose trees have diverged, each at most once per index. The self
// argument is the leader's server id.
func (p *poll) step(now time.Duration, self uint64, voters []uint64) (found []Finding) {
	if !p.open {
		return nil
	}
	p.open = false
	for i := range p.comparisons {
		q := &p.comparisons[i]
		if !q.open {
			continue
		}
		q.decide(self, voters, now-q.since >= PollWait)
		q.open = !q.decided
		p.open = p.open || q.open
		if !q.decided {
			continue
		}
		for server, digest := range q.digests {
			if digest != q.right && !slices.Contains(q.notified, server) {
				q.notified = append(q.notified, server)
				found = append(found, Finding{Server: server, Index: q.index, Right: q.right})
			}
		}
	}
	slices.SortFunc(found, func(a, b Finding) int { return int(a.Server) - int(b.Server) })
	return found
}

// decide determines the correct tree digest, if there are enough reports. That is the digest of a
// majority of the voters or, failing that, the leader's own digest.
func (q *comparison) decide(self uint64, voters []uint64, waited bool) {
	own, known := q.digests[self]
	if q.decided || !known {
		return
	}
	reported, most := 0, make(map[uint64]int)
	for _, server := range voters {
		if digest, ok := q.digests[server]; ok {
			reported++
			most[digest]++
		}
	}
	for digest, n := range most {
		if 2*n > len(voters) {
			q.right, q.decided = digest, true
			return
		}
	}
	if waited || reported == len(voters) {
		q.right, q.decided = own, true
	}
}
