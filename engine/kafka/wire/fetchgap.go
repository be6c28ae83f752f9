package wire

import "encoding/binary"

// FetchGapTag is the tag of the per-partition field in which a leader sends FetchGap to a follower:
// | from int64 | to int64 | last epoch int32 |. Followers of older releases skip the field, and
// clients never receive it.
const FetchGapTag = 10_010

// FetchGap is the range of offsets [From, To) that a leader has deleted for local space. See
// replica.Gap.
type FetchGap struct {
	From, To  int64
	LastEpoch int32
}

// ParseFetchGap decodes the value of the tagged field. ok is false if it is too short, or is not a
// range of offsets. Extra bytes, which a later release may add, are ignored.
func ParseFetchGap(b []byte) (g FetchGap, ok bool) {
	if len(b) < 8+8+4 {
		return g, false
	}
	g = FetchGap{int64(binary.BigEndian.Uint64(b)), int64(binary.BigEndian.Uint64(b[8:])), int32(binary.BigEndian.Uint32(b[16:]))}
	return g, 0 <= g.From && g.From < g.To
}
