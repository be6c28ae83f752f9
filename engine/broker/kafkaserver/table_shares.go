package kafkaserver

import "github.com/twmb/franz-go/pkg/kmsg"

// apisShares lists the APIs of share groups (KIP-932), which Deps.Shares serves. Version 0 of the
// first four belonged to Kafka 4.0's early access, and Kafka has removed it.
func apisShares() []api {
	return []api{
		{key: 76, name: "ShareGroupHeartbeat", min: 1, max: 1,
			new: func() kmsg.Request { return new(kmsg.ShareGroupHeartbeatRequest) }, handle: handleShare},
		{key: 77, name: "ShareGroupDescribe", min: 1, max: 1, bulky: true,
			new: func() kmsg.Request { return new(kmsg.ShareGroupDescribeRequest) }, handle: handleShare},
		{key: 78, name: "ShareFetch", min: 1, max: 2, waits: true,
			new: func() kmsg.Request { return new(kmsg.ShareFetchRequest) }, handle: handleShare},
		{key: 79, name: "ShareAcknowledge", min: 1, max: 2,
			new: func() kmsg.Request { return new(kmsg.ShareAcknowledgeRequest) }, handle: handleShare},
		{key: 90, name: "DescribeShareGroupOffsets", min: 0, max: 1,
			new: func() kmsg.Request { return new(kmsg.DescribeShareGroupOffsetsRequest) }, handle: handleShare},
		{key: 91, name: "AlterShareGroupOffsets", min: 0, max: 0,
			new: func() kmsg.Request { return new(kmsg.AlterShareGroupOffsetsRequest) }, handle: handleShare},
		{key: 92, name: "DeleteShareGroupOffsets", min: 0, max: 0,
			new: func() kmsg.Request { return new(kmsg.DeleteShareGroupOffsetsRequest) }, handle: handleShare},
	}
}
