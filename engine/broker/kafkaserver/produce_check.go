package kafkaserver

import (
	"errors"
	"fmt"

	"cairn/engine/broker/partition"
	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
	"cairn/engine/storage/seglog"
	"cairn/platform/clock"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Batch validation errors that produceCode maps to specific error codes.
var (
	errCompression = errors.New("zstd needs Produce version 7 or later")
	errSegment     = errors.New("batch is larger than a segment")
	errTimestamp   = errors.New("timestamp out of range")
)

// zstdVersion is the first Produce version whose clients know zstd (KIP-110).
const zstdVersion = 7

// A batch may expand to surveyBytes, which the nodes with the most memory decompress in one piece, or
// to batch.SurveyRatio times its size if that is more. That bounds the CPU time of a small request.
const surveyBytes = 128 << 20

// checkProduced performs the checks on one partition's Produce data that need no partition state
// (ProduceRequest.validateRecords, LogValidator). The data must be exactly one complete v2 batch
// with a valid size, CRC, header and records. A topic can turn off the check of most compressed
// records (see trustsHeader). A wrong max timestamp in the header is corrected
// in place. The result reports whether the batch is transactional. If the records were read, their
// timestamps are added to times.
func (s *Server) checkProduced(b []byte, t *catalog.Topic, version int16, now clock.Now, times *batch.Times) (transactional bool, err error) {
	h, err := batch.Parse(b)
	switch {
	case errors.Is(err, batch.ErrTruncated), errors.Is(err, batch.ErrMagic):
		return false, fmt.Errorf("%w: not a record batch of format version 2: %w", batch.ErrInvalid, err)
	case err != nil:
		return false, err
	case h.Size() != len(b):
		return false, fmt.Errorf("%w: the batch has %d bytes but the partition's data has %d: a Produce request must have exactly one batch per partition", batch.ErrInvalid, h.Size(), len(b))
	}
	set := t.Settings
	codec := h.Attributes.Codec()
	if codec == batch.Zstd && version < zstdVersion {
		return false, errCompression
	}
	if err := h.CheckProduced(int(set.MaxMessageBytes)); err != nil {
		return false, err
	}
	if h.Size() > int(set.SegmentBytes) {
		return false, fmt.Errorf("%w: %d bytes, segment.bytes is %d", errSegment, h.Size(), set.SegmentBytes)
	}
	if err := batch.VerifyCRC(b); err != nil {
		return false, err
	}
	if codec != batch.None && s.trustsHeader(set, &h, now) {
		if set.TimestampType != settings.LogAppendTime {
			*times = s.readTimesIfCheap(&h, b, s.limits.OpenBatchBytesMax, now.Mono)
		}
		return h.Attributes.Transactional(), nil
	}
	return h.Attributes.Transactional(), s.checkRecords(&h, b, set, now, times)
}

// trustsHeader reports whether a compressed batch can be appended without decompressing and
// checking its records. That requires all of the following:
//
//   - The topic sets cairn.validate.compressed=false, and so accepts batches that no consumer can read.
//   - The topic is not compacted, since compaction would drop records without a key.
//   - The header's max timestamp is at most seglog.TimestampDoubt old. Retention and lookups by
//     timestamp tolerate an error of that size.
//   - The max timestamp is not so far ahead that retention would ignore it or the topic would
//     reject it.
//   - The topic has no limit on old timestamps, because the header does not show the oldest one.
//
// The last two conditions do not apply while the node's clock is untrusted. No timestamp condition
// applies with LogAppendTime, which overwrites the batch's timestamp.
func (s *Server) trustsHeader(set *settings.Topic, h *batch.Header, now clock.Now) bool {
	ms := now.UnixMilli()
	switch {
	case set.ValidateCompressed || set.Compact:
		return false
	case set.TimestampType == settings.LogAppendTime:
		return true
	case h.Attributes.LogAppendTime() || h.MaxTimestamp < ms-seglog.TimestampDoubt.Milliseconds():
		return false
	}
	ahead := min(seglog.FutureTolerance, set.TimestampAfterMax)
	if set.TimestampAfterMax < 0 {
		ahead = seglog.FutureTolerance
	}
	return h.MaxTimestamp <= ms+ahead.Milliseconds() && !limited(set.TimestampBeforeMax) || !s.goodClock(now)
}

// checkRecords validates the records, decompressing them if necessary, and corrects the header's
// max timestamp. At most openersMax batches are decompressed at a time.
func (s *Server) checkRecords(h *batch.Header, b []byte, set *settings.Topic, now clock.Now, times *batch.Times) error {
	records := b[batch.HeaderSize:]
	if h.Attributes.Codec() != batch.None {
		opener := <-s.openers
		defer func() { s.openers <- opener }()
		var err error
		records, err = opener.Records(h, b, s.limits.OpenBatchBytesMax)
		if errors.Is(err, batch.ErrTooLarge) {
			return s.surveyRecords(h, b, set, now)
		}
		if err != nil {
			return err
		}
	}
	own := h.OwnTimestamps()
	sum, err := batch.CheckRecordsWithTimes(&own, records, times)
	if err != nil {
		return err
	}
	allowed := timestampsOf(set, now.UnixMilli())
	if !allowed.allow(sum.MinTimestamp, sum.MaxTimestamp) && !s.goodClock(now) {
		allowed = anyTimestamp
	}
	keyless, untimed := set.Compact && sum.NullKeys > 0, sum.MinTimestamp == batch.NoTimestamp && allowed.least > batch.NoTimestamp
	if keyless || untimed || !allowed.allow(sum.MinTimestamp, sum.MaxTimestamp) {
		if err := refuse(&own, records, set.Compact, allowed); err != nil {
			return err
		}
	}
	correct(h, b, set, max(sum.MaxTimestamp, batch.NoTimestamp))
	return nil
}

// surveyRecords validates a batch that is too large to decompress into memory on this node.
func (s *Server) surveyRecords(h *batch.Header, b []byte, set *settings.Topic, now clock.Now) error {
	own := h.OwnTimestamps()
	sum, err := batch.Survey(&own, b, max(surveyBytes, int64(len(b))*batch.SurveyRatio))
	allowed := timestampsOf(set, now.UnixMilli())
	switch {
	case errors.Is(err, batch.ErrTooLarge) && !set.Compact && !set.ValidateCompressed:
		// The batch needs too much memory even to be scanned, so its real max timestamp is unknown.
		// Stamp it with this node's time, so that retention does not delete it early.
		correct(h, b, set, now.UnixMilli())
		return nil
	case err != nil:
		return err
	case set.Compact && sum.NullKeys > 0:
		return fmt.Errorf("%w: %d of %d records: %s", batch.ErrInvalid, sum.NullKeys, h.Count, keyless)
	case !allowed.allow(sum.MinTimestamp, sum.MaxTimestamp) && s.goodClock(now):
		return fmt.Errorf("%w: the records range from %s to %s, but this topic accepts %s", errTimestamp, date(sum.MinTimestamp), date(sum.MaxTimestamp), allowed)
	}
	correct(h, b, set, max(sum.MaxTimestamp, batch.NoTimestamp))
	return nil
}

// correct fixes a wrong max timestamp in the batch header (LogValidator). With LogAppendTime, the
// replica sets the timestamp instead, when it appends the batch.
func correct(h *batch.Header, b []byte, set *settings.Topic, timestamp int64) {
	if set.TimestampType != settings.LogAppendTime && (h.MaxTimestamp != timestamp || h.Attributes.LogAppendTime()) {
		batch.StampMaxTimestamp(b, timestamp)
	}
}

// goodClock reports whether the wall clock is trusted enough to reject timestamps.
func (s *Server) goodClock(now clock.Now) bool {
	return s.deps.GoodClock == nil || (now.Undisputed() && s.deps.GoodClock(now))
}

// produceCode extends codeOf with the errors that are specific to Produce.
func (s *Server) produceCode(err error) int16 {
	switch {
	case errors.Is(err, partition.ErrOutOfOrderSequence) && s.cutOff():
		// The sequence number has a gap, and this node is cut off from the ensemble's majority. The
		// missing batches may have gone to a new leader that this node does not know of. Make the
		// producer look for that leader rather than conclude that the batches are lost.
		return kerr.NotLeaderForPartition.Code
	case errors.Is(err, errCompression):
		return kerr.UnsupportedCompressionType.Code
	case errors.Is(err, errConversionMemory):
		return kerr.RequestTimedOut.Code
	case errors.Is(err, errSegment):
		return kerr.RecordListTooLarge.Code
	case errors.Is(err, errTimestamp):
		return kerr.InvalidTimestamp.Code
	// Check ErrInvalid before calling codeOf: err may also wrap ErrMagic or ErrTruncated, which
	// codeOf maps to other codes.
	case errors.Is(err, batch.ErrInvalid):
		return kerr.InvalidRecord.Code
	}
	return s.codeOf(err)
}
