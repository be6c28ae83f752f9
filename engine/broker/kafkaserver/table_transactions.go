package kafkaserver

import "github.com/twmb/franz-go/pkg/kmsg"

// apisTransactions lists the transaction APIs. AddPartitionsToTxn stops at version 3, because later
// versions are for requests between brokers, for which cairn uses its own inter-node protocol.
func apisTransactions() []api {
	return []api{
		{key: 24, name: "AddPartitionsToTxn", min: 0, max: 3,
			new:    func() kmsg.Request { return new(kmsg.AddPartitionsToTxnRequest) },
			handle: (*Server).handle24AddPartitionsToTxn},
		{key: 25, name: "AddOffsetsToTxn", min: 0, max: 4,
			new: func() kmsg.Request { return new(kmsg.AddOffsetsToTxnRequest) }, handle: (*Server).handle25AddOffsetsToTxn},
		{key: 26, name: "EndTxn", min: 0, max: 5,
			new: func() kmsg.Request { return new(kmsg.EndTxnRequest) }, handle: (*Server).handle26EndTxn},
		{key: 27, name: "WriteTxnMarkers", min: 0, max: 2,
			new: func() kmsg.Request { return new(kmsg.WriteTxnMarkersRequest) }, handle: (*Server).handle27WriteTxnMarkers},
		{key: 28, name: "TxnOffsetCommit", min: 0, max: 5,
			new: func() kmsg.Request { return new(kmsg.TxnOffsetCommitRequest) }, handle: (*Server).handle28TxnOffsetCommit},
		{key: 61, name: "DescribeProducers", min: 0, max: 0, bulky: true,
			new:    func() kmsg.Request { return new(kmsg.DescribeProducersRequest) },
			handle: (*Server).handle61DescribeProducers},
		{key: 65, name: "DescribeTransactions", min: 0, max: 0, bulky: true,
			new:    func() kmsg.Request { return new(kmsg.DescribeTransactionsRequest) },
			handle: (*Server).handle65DescribeTransactions},
		{key: 66, name: "ListTransactions", min: 0, max: 2, bulky: true,
			new:    func() kmsg.Request { return new(kmsg.ListTransactionsRequest) },
			handle: (*Server).handle66ListTransactions},
	}
}
