package kafkaserver

import (
	"context"

	"cairn/engine/auth/acl"
	"cairn/engine/broker/txn"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// WriteTxnMarkers (27), versions 0 to 2: writes commit or abort markers to partitions that this
// node leads. Administrators use it to abort a hanging transaction (kafka-transactions.sh abort).
// cairn's transaction coordinators do not use this API; they send their markers over cairn's own
// inter-node protocol.
//
// Unlike Kafka, cairn writes a marker only for a hanging transaction; see hanging.go.

func (s *Server) handle27WriteTxnMarkers(r *request) {
	req := r.body.(*kmsg.WriteTxnMarkersRequest)
	if r.tooMany("partitions", total(len(req.Markers), func(i int) int {
		m := &req.Markers[i]
		return 1 + total(len(m.Topics), func(j int) int { return 1 + len(m.Topics[j].Partitions) })
	}), s.limits.ProducePartitionsMax) {
		return
	}
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	allowed := r.permitsCluster(acl.Alter) || r.mayCluster(acl.ClusterAction)
	resp.Markers = make([]kmsg.WriteTxnMarkersResponseMarker, len(req.Markers))
	g := &gather{left: 1, done: func() { r.respondOwned(resp) }}
	ctx, cancel := context.WithTimeout(r.context(), hangingCheckMax)
	defer cancel()
	for i := range req.Markers {
		in, out := &req.Markers[i], &resp.Markers[i]
		out.ProducerID = in.ProducerID
		for _, t := range in.Topics {
			results := make([]kmsg.WriteTxnMarkersResponseMarkerTopicPartition, len(t.Partitions))
			out.Topics = append(out.Topics, kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: t.Topic, Partitions: results})
			for j, number := range t.Partitions {
				results[j].Partition, results[j].ErrorCode = number, kerr.ClusterAuthorizationFailed.Code
				if !allowed {
					continue
				}
				g.more()
				s.markHanging(ctx, in, txn.Partition{Topic: t.Topic, Partition: number}, func(err error) {
					results[j].ErrorCode = s.codeOf(err)
					g.one()
				})
			}
		}
	}
	g.one()
}

// markHanging writes a marker to one partition if the producer's transaction hangs there.
func (s *Server) markHanging(ctx context.Context, in *kmsg.WriteTxnMarkersRequestMarker, p txn.Partition, done func(error)) {
	if err := s.checkHanging(ctx, in.ProducerID, p); err != nil {
		done(err)
		return
	}
	s.deps.Transactions.Mark(&txn.Markers{
		Producer: in.ProducerID, Epoch: in.ProducerEpoch, Commit: in.Committed, Version: txn.Version(in.TransactionVersion), Partitions: []txn.Partition{p},
	}, in.CoordinatorEpoch, func(errs []error) { done(errs[0]) })
}
