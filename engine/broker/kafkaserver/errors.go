package kafkaserver

import (
	"context"
	"errors"
	"sync"

	"cairn/engine/access"
	"cairn/engine/broker/batch"
	"cairn/engine/broker/catalog"
	"cairn/engine/broker/partition"
	"cairn/engine/broker/replica"
	"cairn/engine/broker/seglog"
	"cairn/engine/broker/topics"

	"github.com/twmb/franz-go/pkg/kerr"
)

// errorCodes is the one table of which error of the rooms below is which code on the wire. The
// first match counts.
var errorCodes = []struct {
	err  error
	code int16
}{
	{topics.ErrUnknown, kerr.UnknownTopicOrPartition.Code},
	{topics.ErrOpening, kerr.NotLeaderForPartition.Code}, // clients ask again; LEADER_NOT_AVAILABLE in a Fetch kills a Java consumer
	{topics.ErrOffline, kerr.KafkaStorageError.Code},

	{partition.ErrNotLeader, kerr.NotLeaderForPartition.Code},
	{partition.ErrFenced, kerr.FencedLeaderEpoch.Code},
	{partition.ErrUnknownEpoch, kerr.UnknownLeaderEpoch.Code},
	{partition.ErrStaleEpoch, kerr.NotLeaderForPartition.Code},
	{partition.ErrNotEnoughReplicas, kerr.NotEnoughReplicas.Code},
	{partition.ErrProducerStateFull, kerr.NotEnoughReplicas.Code}, // every client retries it, at the same leader
	{partition.ErrOutOfOrderSequence, kerr.OutOfOrderSequenceNumber.Code},
	{partition.ErrInvalidProducerEpoch, kerr.InvalidProducerEpoch.Code},
	{partition.ErrInvalidTxnState, kerr.InvalidTxnState.Code},
	{partition.ErrCoordinatorFenced, kerr.TransactionCoordinatorFenced.Code},

	{replica.ErrTimeout, kerr.RequestTimedOut.Code},
	{replica.ErrBusy, kerr.RequestTimedOut.Code}, // retriable, and no reason to look for another leader
	{replica.ErrClosed, kerr.NotLeaderForPartition.Code},
	{replica.ErrTooLarge, kerr.MessageTooLarge.Code},

	{seglog.ErrOutOfRange, kerr.OffsetOutOfRange.Code},
	{partition.ErrNoCommonEpoch, kerr.OffsetOutOfRange.Code},
	{seglog.ErrFull, kerr.KafkaStorageError.Code}, // as Kafka, whose directory goes offline; here the next retry may succeed
	{seglog.ErrFailed, kerr.KafkaStorageError.Code},
	{seglog.ErrCorrupt, kerr.KafkaStorageError.Code},
	{seglog.ErrClosed, kerr.NotLeaderForPartition.Code},
	{seglog.ErrInvalid, kerr.CorruptMessage.Code},

	{batch.ErrMagic, kerr.UnsupportedForMessageFormat.Code},
	{batch.ErrTooLarge, kerr.MessageTooLarge.Code},
	{batch.ErrInvalid, kerr.InvalidRecord.Code},
	{batch.ErrCodec, kerr.CorruptMessage.Code},
	{batch.ErrTruncated, kerr.CorruptMessage.Code},
	{batch.ErrCorrupt, kerr.CorruptMessage.Code},

	{access.ErrTooManyUsers, kerr.PolicyViolation.Code},

	{catalog.ErrNotLeader, kerr.NotController.Code},
	{catalog.ErrNoQuorum, kerr.RequestTimedOut.Code},
	{catalog.ErrBusy, kerr.RequestTimedOut.Code},
	{catalog.ErrUncertain, kerr.RequestTimedOut.Code},
	{catalog.ErrFull, kerr.PolicyViolation.Code},
	{catalog.ErrClosed, kerr.BrokerNotAvailable.Code},

	{context.DeadlineExceeded, kerr.RequestTimedOut.Code},
	{context.Canceled, kerr.NotLeaderForPartition.Code}, // the box stops, or nobody reads the answer
}

// codeOf finds the code of an error: 0 for nil, the code of one of kerr's errors, that of the
// table. An error that no table knows is UNKNOWN_SERVER_ERROR and logged, once for each text.
func (s *Server) codeOf(err error) int16 {
	if err == nil {
		return codeNone
	}
	var k *kerr.Error
	if errors.As(err, &k) {
		return k.Code
	}
	for i := range errorCodes {
		if errors.Is(err, errorCodes[i].err) {
			return errorCodes[i].code
		}
	}
	if s.unknownErrors.first(err.Error()) {
		s.log.Error("error that has no Kafka code", "err", err)
	}
	return kerr.UnknownServerError.Code
}

// errorLog remembers which errors have been logged, so that a loop of failing requests does not
// fill the log.
type errorLog struct {
	mu   sync.Mutex // protects seen
	seen map[string]struct{}
}

// errorLogMax bounds the texts that are remembered; beyond it nothing new is logged.
const errorLogMax = 256

func (l *errorLog) first(text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, ok := l.seen[text]; ok || len(l.seen) >= errorLogMax {
		return false
	}
	if l.seen == nil {
		l.seen = map[string]struct{}{}
	}
	l.seen[text] = struct{}{}
	return true
}
