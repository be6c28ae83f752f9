package kafkaserver

import (
	"cairn/engine/auth/acl"
	"cairn/engine/broker/txn"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeTransactions (65), version 0: describes transactions that this node coordinates
// (KIP-664). Topics that the client may not describe are omitted.

func (s *Server) handle65DescribeTransactions(r *request) {
	req := r.body.(*kmsg.DescribeTransactionsRequest)
	if r.tooMany("transactional ids", len(req.TransactionalIDs), groupsPerRequestMax) {
		return
	}
	resp := kmsg.NewPtrDescribeTransactionsResponse()
	resp.TransactionStates = make([]kmsg.DescribeTransactionsResponseTransactionState, len(req.TransactionalIDs))
	sees := r.permits(acl.Describe, acl.Topic)
	g := &gather{left: 1, done: func() { r.respondOwned(resp) }}
	for i, id := range req.TransactionalIDs {
		out := &resp.TransactionStates[i]
		if *out = kmsg.NewDescribeTransactionsResponseTransactionState(); !r.may(acl.Describe, acl.TransactionalID, id) {
			out.TransactionalID, out.ErrorCode = id, kerr.TransactionalIDAuthorizationFailed.Code
			continue
		}
		g.more()
		s.deps.Transactions.Submit(r.context(), &txn.Describe{Target: txn.Target{ID: id}}, func(a txn.Response) {
			if out.TransactionalID, out.ErrorCode = id, groupCode(a.Err); a.Described != nil {
				describeTransaction(out, a.Described, sees)
			}
			g.one()
		})
	}
	g.one()
}

func describeTransaction(out *kmsg.DescribeTransactionsResponseTransactionState, d *txn.Described, sees func(topic string) bool) {
	out.State, out.TimeoutMillis, out.StartTimestamp = d.State.String(), int32(d.Timeout.Milliseconds()), d.Started
	out.ProducerID, out.ProducerEpoch = d.Producer, d.Epoch
	for _, p := range d.Partitions { // sorted by topic
		if n := len(out.Topics); n == 0 || out.Topics[n-1].Topic != p.Topic {
			if !sees(p.Topic) {
				continue
			}
			topic := kmsg.NewDescribeTransactionsResponseTransactionStateTopic()
			topic.Topic = p.Topic
			out.Topics = append(out.Topics, topic)
		}
		last := &out.Topics[len(out.Topics)-1]
		last.Partitions = append(last.Partitions, p.Partition)
	}
}
