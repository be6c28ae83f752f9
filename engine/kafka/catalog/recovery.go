package catalog

import (
	"cmp"
)

// After a recovery from quorum loss, the metadata may lack changes that the absent nodes had
// committed. The functions in this file skip the values that those nodes may have used.

// AdvanceState returns a partition's state znode with a later leader epoch. If an epoch were used
// twice, a returning replica could not tell its records from the leader's. That replica also sets
// the records aside that the leader lacks, because the state is Unproven. zxid is that of the
// znode's last change.
func AdvanceState(data []byte, zxid int64, gap int32) ([]byte, error) {
	s, err := decodeState(data)
	s.LeaderEpoch += max(gap, recoveryGapMin)
	s.CheckedZxid, s.Unproven = cmp.Or(s.CheckedZxid, zxid), Unproven{Epoch: s.LeaderEpoch}
	return EncodeState(s), err
}

// AdvanceProducerIDs returns the znode ProducerIDBlockPath after gap further blocks. If two
// producers had one ID, the records of one could be dropped as duplicates.
func AdvanceProducerIDs(data []byte, gap int32) []byte {
	b, _ := decodeProducerIDBlock(data) // the znode is missing before the first block
	b.Start = b.End + int64(gap)*ProducerIDBlockSize
	b.End = b.Start
	return EncodeProducerIDBlock(b)
}

// recoveryGapMin is the least gap. No replica misses half as many elections.
const recoveryGapMin = 1 << 16

// SpansRecovery reports whether a recovery lies between two leader epochs of a partition.
func SpansRecovery(earlier, later int32) bool { return int64(later)-int64(earlier) > recoveryGapMin/2 }
