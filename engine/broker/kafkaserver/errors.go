package kafkaserver

import (
	"context"
	"errors"
	"sync"

	"cairn/engine/auth"
	"cairn/engine/broker/partition"
	"cairn/engine/broker/replica"
	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/seglog"

	"github.com/twmb/franz-go/pkg/kerr"
)

// errorCodes maps the errors of lower-level packages to Kafka error codes. The first match wins.
var errorCodes = []struct {
	err  error
	code int16
}{
	{replica.ErrUnknown, kerr.UnknownTopicOrPartition.Code},
	// The replica is still opening its log. Clients retry NOT_LEADER_OR_FOLLOWER, whereas
	// LEADER_NOT_AVAILABLE in a Fetch response would be fatal to a Java consumer.
	{replica.ErrOpening, kerr.NotLeaderForPartition.Code},
	{replica.ErrOffline, kerr.KafkaStorageError.Code},

	{partition.ErrNotLeader, kerr.NotLeaderForPartition.Code},
	{partition.ErrFenced, kerr.FencedLeaderEpoch.Code},
	{partition.ErrUnknownEpoch, kerr.UnknownLeaderEpoch.Code},
	{partition.ErrStaleEpoch, kerr.NotLeaderForPartition.Code},
	{partition.ErrNotEnoughReplicas, kerr.NotEnoughReplicas.Code},
	// The node's memory for producer state is full. NOT_ENOUGH_REPLICAS is used because all clients
	// retry it, and do so on the same leader.
	{partition.ErrProducerStateFull, kerr.NotEnoughReplicas.Code},
	{partition.ErrOutOfOrderSequence, kerr.OutOfOrderSequenceNumber.Code},
	{partition.ErrInvalidProducerEpoch, kerr.InvalidProducerEpoch.Code},
	{partition.ErrInvalidTxnState, kerr.InvalidTxnState.Code},
	{partition.ErrCoordinatorFenced, kerr.TransactionCoordinatorFenced.Code},

	{replica.ErrTimeout, kerr.RequestTimedOut.Code},
	// The replica is busy but still the leader. Clients retry REQUEST_TIMED_OUT without looking for
	// another leader.
	{replica.ErrBusy, kerr.RequestTimedOut.Code},
	{replica.ErrClosed, kerr.NotLeaderForPartition.Code},
	{replica.ErrTooLarge, kerr.MessageTooLarge.Code},

	{replica.ErrRejected, kerr.PolicyViolation.Code},
	{replica.ErrKeyQuery, kerr.InvalidRequest.Code},
	{replica.ErrKeyIndex, kerr.KafkaStorageError.Code},

	{seglog.ErrOutOfRange, kerr.OffsetOutOfRange.Code},
	{partition.ErrNoCommonEpoch, kerr.OffsetOutOfRange.Code},
	// A full disk gets the same code as in Kafka. Unlike in Kafka, the log directory stays online,
	// so a retry may succeed.
	{seglog.ErrFull, kerr.KafkaStorageError.Code},
	{seglog.ErrTooManyFiles, kerr.KafkaStorageError.Code},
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

	{auth.ErrTooManyUsers, kerr.PolicyViolation.Code},

	{catalog.ErrNotLeader, kerr.NotController.Code},
	{catalog.ErrNoQuorum, kerr.RequestTimedOut.Code},
	{catalog.ErrBusy, kerr.RequestTimedOut.Code},
	{catalog.ErrUncertain, kerr.RequestTimedOut.Code},
	{catalog.ErrFull, kerr.PolicyViolation.Code},
	{catalog.ErrClosed, kerr.BrokerNotAvailable.Code},

	{context.DeadlineExceeded, kerr.RequestTimedOut.Code},
	// the node is stopping, or the client has disconnected
	{context.Canceled, kerr.NotLeaderForPartition.Code},
}

// codeOf returns the Kafka error code for err: 0 for nil, the code of a kerr error, or the code
// from errorCodes. Any other error becomes UNKNOWN_SERVER_ERROR, and is logged once per distinct
// message.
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
		s.log.Error("unexpected error, returned to the client as UNKNOWN_SERVER_ERROR", "err", err)
	}
	return kerr.UnknownServerError.Code
}

// errorLog remembers which errors have been logged, so that a loop of failing requests does not
// fill the log.
type errorLog struct {
	mu   sync.Mutex // protects seen
	seen map[string]struct{}
}

// errorLogMax is the maximum number of remembered messages. Once it is reached, new errors are not
// logged.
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
