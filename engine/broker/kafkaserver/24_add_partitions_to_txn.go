package kafkaserver

import (
	"cairn/engine/auth/acl"
	"cairn/engine/broker/txn"
	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// AddPartitionsToTxn (24), versions 0 to 3: adds partitions to a transaction before the producer
// writes to them. Higher versions are for requests between brokers, for which cairn uses its own
// inter-node protocol. With transaction protocol version 2 (KIP-890), Produce adds the partitions
// implicitly.
//
// If any partition cannot be added, none is, and the others get OPERATION_NOT_ATTEMPTED. Internal
// topics are rejected, because only coordinators write to them.

func (s *Server) handle24AddPartitionsToTxn(r *request) {
	req := r.body.(*kmsg.AddPartitionsToTxnRequest)
	if r.tooMany("partitions", total(len(req.Topics), func(i int) int { return 1 + len(req.Topics[i].Partitions) }), s.limits.ProducePartitionsMax) {
		return
	}
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	q := &txn.Add{Target: txn.Target{ID: req.TransactionalID}, Producer: req.ProducerID, Epoch: req.ProducerEpoch}
	snap := s.deps.Catalog.Current()
	refused, mayWrite := false, r.may(acl.Write, acl.TransactionalID, req.TransactionalID)
	for _, t := range req.Topics {
		out := kmsg.NewAddPartitionsToTxnResponseTopic()
		out.Topic = t.Topic
		topic, missing := r.findTopic(snap, t.Topic, [16]byte{}, false, acl.Write)
		if catalog.IsInternal(t.Topic) || catalog.IsProtected(t.Topic) && !r.mayWriteInternal(t.Topic, req.TransactionalID) {
			missing = kerr.TopicAuthorizationFailed.Code
		}
		for _, number := range t.Partitions {
			p := kmsg.NewAddPartitionsToTxnResponseTopicPartition()
			p.Partition, p.ErrorCode = number, missing
			if missing == codeNone && topic.Partition(number) == nil {
				p.ErrorCode = kerr.UnknownTopicOrPartition.Code
			}
			refused = refused || p.ErrorCode != codeNone
			out.Partitions = append(out.Partitions, p)
			q.Partitions = append(q.Partitions, txn.Partition{Topic: t.Topic, Partition: number})
		}
		resp.Topics = append(resp.Topics, out)
	}
	// set assigns the error code to every partition that has no error yet. If the client is not
	// authorized for the transactional id, it overwrites existing errors too.
	set := func(code int16) {
		for i := range resp.Topics {
			for j := range resp.Topics[i].Partitions {
				if p := &resp.Topics[i].Partitions[j]; p.ErrorCode == codeNone || !mayWrite {
					p.ErrorCode = code
				}
			}
		}
	}
	switch {
	case !mayWrite:
		set(kerr.TransactionalIDAuthorizationFailed.Code)
		r.respond(resp)
	case refused:
		set(kerr.OperationNotAttempted.Code)
		r.respond(resp)
	default:
		s.deps.Transactions.Submit(r.context(), q, func(a txn.Response) {
			set(fencedCode(a.Err, r.version < 2))
			r.respondOwned(resp)
		})
	}
}

// fencedCode returns the error code for err. Old clients do not know PRODUCER_FENCED and get
// INVALID_PRODUCER_EPOCH instead (KIP-588).
func fencedCode(err *kerr.Error, old bool) int16 {
	if err == kerr.ProducerFenced && old {
		return kerr.InvalidProducerEpoch.Code
	}
	return groupCode(err)
}
