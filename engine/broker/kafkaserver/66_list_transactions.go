package kafkaserver

import (
	"regexp"
	"slices"
	"strings"

	"cairn/engine/auth/acl"
	"cairn/engine/broker/group"
	"cairn/engine/broker/txn"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ListTransactions (66), versions 0 to 2: lists the transactional ids that this node coordinates
// (KIP-664). They can be filtered by state, producer id, transaction duration (version 1), and a
// regular expression that must match the whole id (version 2). The response reports unknown state
// filters. Idle ids that were evicted from memory are not listed.

func (s *Server) handle66ListTransactions(r *request) {
	req := r.body.(*kmsg.ListTransactionsRequest)
	if s.followBackupInstruction(r, req) {
		return
	}
	resp := kmsg.NewPtrListTransactionsResponse()
	for _, name := range req.StateFilters {
		if !txn.IsState(name) {
			resp.UnknownStateFilters = append(resp.UnknownStateFilters, name)
		}
	}
	var pattern *regexp.Regexp
	if text := orEmpty(req.TransactionalIDPattern); text != "" {
		var err error
		if pattern, err = group.CompilePattern(text); err != nil {
			resp.ErrorCode = kerr.InvalidRegularExpression.Code
			r.respond(resp)
			return
		}
	}
	sees, now := r.permits(acl.Describe, acl.TransactionalID), s.deps.Clock.Now().UnixMilli()
	wanted := func(d *txn.Described) bool {
		return (len(req.StateFilters) == 0 || slices.Contains(req.StateFilters, d.State.String())) &&
			(len(req.ProducerIDFilters) == 0 || slices.Contains(req.ProducerIDFilters, d.Producer)) &&
			(r.version < 1 || req.DurationFilterMillis < 0 || now-d.Started > req.DurationFilterMillis) &&
			(pattern == nil || pattern.MatchString(d.ID)) && sees(d.ID)
	}
	s.deps.Transactions.List(r.context(), func(all []*txn.Described, err *kerr.Error) {
		resp.ErrorCode = groupCode(err)
		for _, d := range all {
			if wanted(d) {
				one := kmsg.NewListTransactionsResponseTransactionState()
				one.TransactionalID, one.ProducerID, one.TransactionState = d.ID, d.Producer, d.State.String()
				resp.TransactionStates = append(resp.TransactionStates, one)
			}
		}
		slices.SortFunc(resp.TransactionStates, func(a, b kmsg.ListTransactionsResponseTransactionState) int {
			return strings.Compare(a.TransactionalID, b.TransactionalID)
		})
		r.respondOwned(resp)
	})
}
