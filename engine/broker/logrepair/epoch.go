package logrepair

import (
	"cmp"
	"math/bits"
	"slices"

	"cairn/engine/kafka/batch"
)

// correctEpoch handles a batch that is intact except that its leader epoch is out of order. The
// flipped bit may be in that batch or in a neighbour, and the local log cannot always tell which.
// correctEpoch compares the three batches with each replica's, and corrects the one that differs.
// It returns that replica, or false if it has changed nothing.
func (r *repair) correctEpoch(h *hole) (source int32, ok bool, err error) {
	var local []batch.Header
	for _, offset := range []int64{h.Header.BaseOffset - 1, h.Header.BaseOffset, h.Header.NextOffset()} {
		if head, ok := r.salvage.Header(offset); ok {
			local = append(local, head)
		}
	}
	for _, peer := range r.Peers {
		if wrong, epoch, ok := flippedEpoch(local, peer); ok {
			return peer.ID, true, r.salvage.SetEpoch(wrong, epoch)
		}
	}
	return 0, false, nil
}

// flippedEpoch finds the one of some consecutive batches whose leader epoch differs by one bit on a
// peer, and returns the peer's epoch. A neighbour must be identical on both replicas. That excludes
// a batch that a producer sent again to another leader, after the logs had diverged.
func flippedEpoch(local []batch.Header, peer Peer) (wrong batch.Header, epoch int32, ok bool) {
	compared, flips := 0, 0
	for _, ours := range local {
		theirs, _ := firstHeader(peer, ours.BaseOffset) // the records are kept without this peer too
		if theirs == nil || theirs.BaseOffset != ours.BaseOffset || theirs.CRC != ours.CRC {
			break
		}
		if compared++; theirs.LeaderEpoch != ours.LeaderEpoch {
			flips += bits.OnesCount32(uint32(theirs.LeaderEpoch ^ ours.LeaderEpoch))
			wrong, epoch = ours, theirs.LeaderEpoch
		}
	}
	return wrong, epoch, compared > 1 && flips == 1
}

// sharesNextBatch reports whether a replica has the intact batch that follows a damaged region, in
// the same leader epoch. The logs then have not diverged in the region, whatever its epochs were.
func (r *repair) sharesNextBatch(h *hole, source int32) bool {
	shares, known := h.sharesNext[source]
	if i := slices.IndexFunc(r.Peers, func(p Peer) bool { return p.ID == source }); !known && i >= 0 {
		if ours, _ := firstHeader(Peer{Read: r.readOwn}, h.To); ours != nil {
			theirs, err := firstHeader(r.Peers[i], h.To)
			shares, h.undecided = theirs != nil && *ours == *theirs, cmp.Or(err, h.undecided)
		}
		h.sharesNext[source] = shares
	}
	return shares
}

// firstHeader returns the header of a replica's first verified batch at or after an offset, or nil.
func firstHeader(peer Peer, offset int64) (h *batch.Header, err error) {
	got, err := peer.Read(offset)
	if s := batch.Scan(got.Batches); err == nil && s.Next() {
		h = s.Header()
	}
	return h, err
}
