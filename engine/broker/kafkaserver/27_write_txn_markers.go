package kafkaserver

import (
	"cairn/engine/access/acl"
	"cairn/engine/broker/txn"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// WriteTxnMarkers (27), versions 1 and 2: writes commit or abort markers to partitions that this
// node leads. Administrators use it to abort a hanging transaction (kafka-transactions.sh abort).
// cairn's transaction coordinators do not use this API; they send their markers over cairn's own
// inter-node protocol.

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
	for i := range req.Markers {
		in, out := &req.Markers[i], &resp.Markers[i]
		out.ProducerID = in.ProducerID
		m := &txn.Markers{Producer: in.ProducerID, Epoch: in.ProducerEpoch, Commit: in.Committed, Version: txn.Version(in.TransactionVersion)}
		for _, t := range in.Topics {
			topic := kmsg.NewWriteTxnMarkersResponseMarkerTopic()
			topic.Topic = t.Topic
			for _, number := range t.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: number, ErrorCode: kerr.ClusterAuthorizationFailed.Code})
				m.Partitions = append(m.Partitions, txn.Partition{Topic: t.Topic, Partition: number})
			}
			out.Topics = append(out.Topics, topic)
		}
		if !allowed {
			continue
		}
		g.more()
		s.deps.Transactions.Mark(m, in.CoordinatorEpoch, func(errs []error) {
			for _, t := range out.Topics {
				for j := range t.Partitions {
					t.Partitions[j].ErrorCode, errs = s.codeOf(errs[0]), errs[1:]
				}
			}
			g.one()
		})
	}
	g.one()
}
