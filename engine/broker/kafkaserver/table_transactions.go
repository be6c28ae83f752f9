package kafkaserver

import "github.com/twmb/franz-go/pkg/kmsg"

// transactional groups the server's transaction methods.
type transactional struct{ *Server }

func transacts(handle func(transactional, *request)) func(*Server, *request) {
	return func(s *Server, r *request) { handle(transactional{s}, r) }
}

// apisTransactions lists the transaction APIs. AddPartitionsToTxn stops at version 3, because later
// versions are for brokers, and cairn nodes use the link instead.
func apisTransactions() []api {
	return []api{
		{key: 24, name: "AddPartitionsToTxn", minAdvertised: 0, min: 0, max: 3,
			new:    func() kmsg.Request { return new(kmsg.AddPartitionsToTxnRequest) },
			handle: transacts(transactional.handle24AddPartitionsToTxn)},
		{key: 25, name: "AddOffsetsToTxn", minAdvertised: 0, min: 0, max: 4,
			new: func() kmsg.Request { return new(kmsg.AddOffsetsToTxnRequest) }, handle: transacts(transactional.handle25AddOffsetsToTxn)},
		{key: 26, name: "EndTxn", minAdvertised: 0, min: 0, max: 5,
			new: func() kmsg.Request { return new(kmsg.EndTxnRequest) }, handle: transacts(transactional.handle26EndTxn)},
		{key: 27, name: "WriteTxnMarkers", minAdvertised: 1, min: 1, max: 2,
			new: func() kmsg.Request { return new(kmsg.WriteTxnMarkersRequest) }, handle: transacts(transactional.handle27WriteTxnMarkers)},
		{key: 28, name: "TxnOffsetCommit", minAdvertised: 0, min: 0, max: 5,
			new: func() kmsg.Request { return new(kmsg.TxnOffsetCommitRequest) }, handle: transacts(transactional.handle28TxnOffsetCommit)},
		{key: 61, name: "DescribeProducers", minAdvertised: 0, min: 0, max: 0, bulky: true,
			new:    func() kmsg.Request { return new(kmsg.DescribeProducersRequest) },
			handle: transacts(transactional.handle61DescribeProducers)},
		{key: 65, name: "DescribeTransactions", minAdvertised: 0, min: 0, max: 0, bulky: true,
			new:    func() kmsg.Request { return new(kmsg.DescribeTransactionsRequest) },
			handle: transacts(transactional.handle65DescribeTransactions)},
		{key: 66, name: "ListTransactions", minAdvertised: 0, min: 0, max: 2, bulky: true,
			new:    func() kmsg.Request { return new(kmsg.ListTransactionsRequest) },
			handle: transacts(transactional.handle66ListTransactions)},
	}
}
