// Package logrepair repairs the damaged log of one replica in place, from verified batches of the
// other replicas. It replaces only what is damaged, so the intact batches remain available for
// repairing other replicas.
//
// A repair has these steps:
//
//  1. The segment is scanned for damaged regions ("holes") between verified batches.
//  2. A replacement is found for each hole. Its batches come from other replicas, or from its own
//     bytes if only fields outside the CRC are damaged. If neither works and an unreachable replica
//     may have a copy, the repair ends here and changes nothing.
//  3. The segment is rewritten. Offsets that no replica has are covered by an empty filler batch,
//     and their damaged bytes are quarantined. Transactions whose marker may have been lost are
//     aborted.
//  4. Indexes are rebuilt from the log.
//
// The log is closed during the repair. The package starts no goroutine: Repair blocks on the disk
// and on the other replicas. It must not depend on the cluster metadata; the caller tells it which
// replica is the leader.
package logrepair

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"cairn/engine/storage/damage"
	"cairn/engine/storage/seglog"
)

// Errors that callers and Peer implementations match with errors.Is.
var (
	// ErrNoCopy is returned by Peer.Read if the replica has no log of the partition.
	ErrNoCopy = errors.New("the replica has no log")
	// ErrOutdated is returned by Peer.Read if the replica may have the batches, but has missed
	// tombstones or transaction markers that compaction has since removed. Its copy could bring
	// deleted or aborted records back.
	ErrOutdated = errors.New("the replica has missed deletions")
	// ErrNotRepairable is returned by Repair for damage that it cannot handle, such as a log
	// without segments.
	ErrNotRepairable = errors.New("the log cannot be repaired in place")
	// ErrStopped is returned by Repair once Request.Stop is closed.
	ErrStopped = errors.New("repair stopped")
)

// Peer is another replica of the partition.
type Peer struct {
	ID int32
	// LeaderEpoch is the current leader epoch if this peer is the partition's leader, and -1
	// otherwise.
	LeaderEpoch int32
	// Read calls seglog.Integrity.ReadIntact on the peer. Any error except ErrNoCopy means that the
	// peer may have a copy that cannot be read now.
	Read func(offset int64) (seglog.Intact, error)
}

// Request describes one repair.
type Request struct {
	Dir       *seglog.Dir
	Partition seglog.TopicPartition
	TopicID   seglog.ID
	Config    seglog.Config
	// File is the damaged file, as a seglog.CorruptionError names it.
	File  string
	Peers []Peer
	// Internal marks the topic of a group or transaction coordinator, or of a transform. Its
	// damaged records are discarded only if AcceptLoss is set.
	Internal bool
	// AcceptLoss discards damaged records of which no reachable replica has a copy.
	AcceptLoss bool
	// Stop, if not nil, ends the repair early when it is closed.
	Stop <-chan struct{}
}

// Outcome is the result of a repair.
type Outcome struct {
	// State is Repaired, Lost, Waiting or Unrepairable. With Waiting and Unrepairable, the log is
	// unchanged.
	State  damage.State
	Detail string
	// WaitFor lists the replicas that may have a good copy but could not be read.
	WaitFor []int32
	// LostOffsets is the number of offsets whose records were discarded.
	LostOffsets int64
}

// Repair repairs the damaged file and the files derived from it. After an error, a later call can
// resume the repair. It returns this package's errors, or seglog's ErrFull, ErrFailed or
// ErrCorrupt. ErrCorrupt refers to another file that has to be repaired first.
func Repair(req Request) (Outcome, error) {
	s, err := req.Dir.Integrity.Salvage(req.Partition, req.Config)
	if errors.Is(err, seglog.ErrNotExist) {
		err = fmt.Errorf("%w: %w", ErrNotRepairable, err)
	}
	if err != nil {
		return Outcome{}, err
	}
	defer s.Close()
	blame, ok, err := s.Begin(req.File)
	if err != nil {
		return Outcome{}, err
	}
	if !ok {
		return Outcome{}, fmt.Errorf("%w; the whole log will be copied once another in-sync replica is the leader", ErrNotRepairable)
	}
	r := &repair{Request: req, salvage: s, abortsChanged: blame.Aborted}
	out := Outcome{State: damage.Repaired, Detail: "rebuilt from the log"}
	if blame.Segment >= 0 {
		if out, err = r.segment(blame.Segment); err != nil || out.State == damage.Waiting || out.State == damage.Unrepairable {
			return out, err
		}
	}
	if r.abortsChanged {
		err = RebuildAborted(req.Dir, req.Partition, req.Config, req.Stop)
	}
	return out, err
}

// repair is one run of Repair.
type repair struct {
	Request
	salvage       *seglog.Salvage
	abortsChanged bool // the transaction indexes no longer describe the log
}

func stopped(stop <-chan struct{}) error {
	select {
	case <-stop:
		return ErrStopped
	default:
		return nil
	}
}

// segment verifies segment i and rewrites it if it has damaged regions.
func (r *repair) segment(i int) (Outcome, error) {
	l, err := r.survey(i)
	if err != nil {
		return Outcome{}, err
	}
	detail := "the segment's batches are intact, and its indexes were rebuilt"
	if j := slices.IndexFunc(l.holes, func(h *hole) bool { return h.WrongEpoch && h.restored != nil }); j >= 0 {
		source, corrected, err := r.correctEpoch(l.holes[j])
		if corrected && err == nil {
			detail = fmt.Sprintf("a leader epoch was copied from node %d", source)
			l, err = r.survey(i)
		}
		if err != nil {
			return Outcome{}, err
		}
	}
	if len(l.holes) == 0 {
		return Outcome{State: damage.Repaired, Detail: detail}, r.salvage.DropIndexes(i)
	}
	if out, blocked := r.blocked(l.holes); blocked {
		return out, nil
	}
	if j := slices.IndexFunc(l.holes, (*hole).compactedDifferently); j >= 0 && r.Config.Compact {
		donor := slices.IndexFunc(r.Peers, func(p Peer) bool { return p.ID == l.holes[j].sources[0] })
		out, err := r.resync(r.Peers[donor])
		if !errors.Is(err, errDonorBehind) {
			return out, err
		}
		// The replica chosen as the source of the copy is too far behind. Start again without that
		// replica.
		r.salvage.Close()
		r.Peers = slices.Clone(r.Peers)
		r.Peers[donor].Read = func(int64) (seglog.Intact, error) { return seglog.Intact{}, ErrOutdated }
		return r.segment(i)
	}
	return r.splice(i, l.holes)
}

// blocked reports whether the repair must stop because it would discard records without permission:
// an unreachable replica may have them, or they belong to an internal topic.
func (r *repair) blocked(holes []*hole) (Outcome, bool) {
	var out Outcome
	var ranges []span
	var outdated []int32
	for _, h := range holes {
		for _, m := range h.missing {
			if !m.obsolete {
				ranges = append(ranges, m.span)
				out.WaitFor, outdated = append(out.WaitFor, m.unreachable...), append(outdated, m.outdated...)
			}
		}
	}
	slices.Sort(out.WaitFor)
	out.WaitFor = slices.Compact(out.WaitFor)
	switch {
	case len(ranges) == 0 || r.AcceptLoss:
		return Outcome{}, false
	case len(outdated) > 0:
		out.State = damage.Waiting
		out.Detail = fmt.Sprintf("no up-to-date replica has a good copy of %s; node %d may have one, but it has missed deletions, so using "+
			"its copy could bring deleted records back; save that node's directories of this partition before you accept the loss", describe(ranges), outdated[0])
	case len(out.WaitFor) > 0:
		out.State = damage.Waiting
		out.Detail = fmt.Sprintf("no reachable replica has a good copy of %s; %s may have one", describe(ranges), nodes(out.WaitFor))
	case r.Internal:
		out.State = damage.Unrepairable
		out.Detail = fmt.Sprintf("no replica has a good copy of %s, and damaged records of an internal topic are never discarded automatically", describe(ranges))
	default:
		return Outcome{}, false
	}
	return out, true
}

// span is the half-open offset range [from, to).
type span struct{ from, to int64 }

// listedMax is how many ranges a message lists.
const listedMax = 10

func describe(ranges []span) string {
	var parts []string
	for _, s := range ranges[:min(len(ranges), listedMax)] {
		if s.to-s.from == 1 {
			parts = append(parts, fmt.Sprintf("offset %d", s.from))
		} else {
			parts = append(parts, fmt.Sprintf("offsets %d to %d", s.from, s.to-1))
		}
	}
	if more := len(ranges) - len(parts); more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(parts, ", ")
}

// LossReport converts a recorded data loss to a damage report.
func LossReport(tp seglog.TopicPartition, loss seglog.Loss) damage.Report {
	return damage.Report{Partition: tp.String(), Path: loss.Path, Cause: "no replica had a good copy", State: damage.Lost, Detail: describeLoss(loss)}
}

func describeLoss(loss seglog.Loss) string {
	if loss.Incomplete {
		return fmt.Sprintf("lost records from offset %d on; the stored end offset of this loss was itself damaged, so see the node's log output for the full range", loss.From)
	}
	text := "lost " + describe([]span{{loss.From, loss.To}})
	for _, t := range loss.Aborted[:min(len(loss.Aborted), listedMax)] {
		text += fmt.Sprintf("; the transaction of producer %d from offset %d counts as aborted", t.ProducerID, t.FirstOffset)
	}
	return text
}

func nodes(ids []int32) string {
	if len(ids) == 1 {
		return fmt.Sprint("node ", ids[0])
	}
	return "nodes " + strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ", ")
}
