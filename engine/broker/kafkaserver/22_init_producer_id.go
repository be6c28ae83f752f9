package kafkaserver

import (
	"time"

	"cairn/engine/auth/acl"
	"cairn/engine/broker/txn"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// InitProducerId (22), versions 0 to 5: gives an idempotent producer a new producer id with epoch
// 0. As in Kafka, a producer that sends its previous id (version 3, KIP-360) also gets a new one.
//
// A transactional id keeps its producer id and gets a higher epoch, which fences earlier producers
// with that transactional id. Any transaction that they left open is aborted first.

func (s *Server) handle22InitProducerID(r *request) {
	req := r.body.(*kmsg.InitProducerIDRequest)
	resp := kmsg.NewPtrInitProducerIDResponse()
	resp.ProducerID, resp.ProducerEpoch = -1, -1
	if id := req.TransactionalID; id != nil {
		if r.may(acl.Write, acl.TransactionalID, *id) {
			s.initTransactional(r, req, resp)
			return
		}
		resp.ErrorCode = kerr.TransactionalIDAuthorizationFailed.Code
		r.respond(resp)
		return
	}
	if !r.mayProduce() {
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		r.respond(resp)
		return
	}
	s.deps.ProducerIDs.Next(func(id int64, err error) {
		if err != nil {
			// No producer id could be allocated. Report transient errors as
			// COORDINATOR_LOAD_IN_PROGRESS, which clients retry. Kafka's brokers return the same
			// code while they wait for a block of ids.
			switch resp.ErrorCode = s.codeOf(err); resp.ErrorCode {
			case kerr.NotController.Code, kerr.RequestTimedOut.Code, kerr.BrokerNotAvailable.Code:
				resp.ErrorCode = kerr.CoordinatorLoadInProgress.Code
			}
		} else {
			resp.ProducerID, resp.ProducerEpoch = id, 0
		}
		r.respondOwned(resp)
	})
}

func (s *Server) initTransactional(r *request, req *kmsg.InitProducerIDRequest, resp *kmsg.InitProducerIDResponse) {
	q := &txn.Init{
		Target: txn.Target{ID: *req.TransactionalID}, Timeout: time.Duration(req.TransactionTimeoutMillis) * time.Millisecond,
		Producer: req.ProducerID, Epoch: req.ProducerEpoch,
	}
	if r.version < 3 {
		q.Producer, q.Epoch = -1, -1
	}
	s.deps.Transactions.Submit(r.context(), q, func(a txn.Response) {
		r.conn.producers.Use(a.Producer)
		resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = fencedCode(a.Err, r.version < 4), a.Producer, a.Epoch
		r.respondOwned(resp)
	})
}
