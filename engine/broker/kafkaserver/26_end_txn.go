package kafkaserver

import (
	"cairn/engine/auth/acl"
	"cairn/engine/broker/txn"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// EndTxn (26), versions 0 to 5: commits or aborts a transaction. The response is sent once the
// decision is durable, and the markers are written to the partitions afterwards. From version 5 on,
// every transaction bumps the producer epoch, and the response carries the new epoch.

func (s *Server) handle26EndTxn(r *request) {
	req := r.body.(*kmsg.EndTxnRequest)
	resp := kmsg.NewPtrEndTxnResponse()
	if !r.may(acl.Write, acl.TransactionalID, req.TransactionalID) {
		resp.ErrorCode = kerr.TransactionalIDAuthorizationFailed.Code
		r.respond(resp)
		return
	}
	r.conn.producers.Use(req.ProducerID)
	q := &txn.End{Target: txn.Target{ID: req.TransactionalID}, Producer: req.ProducerID, Epoch: req.ProducerEpoch, Commit: req.Commit}
	if r.version >= 5 {
		q.Version = txn.BumpsEpoch
	}
	if q.Commit && !s.backups.beginCommit(r.context()) { // waits while a backup takes its consistency point
		r.abandon()
		return
	}
	s.deps.Transactions.Submit(r.context(), q, func(a txn.Response) {
		if q.Commit {
			s.backups.endCommit()
		}
		resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = fencedCode(a.Err, r.version < 2), a.Producer, a.Epoch
		r.respondOwned(resp)
	})
}
