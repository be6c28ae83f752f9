package kafkaserver

import "github.com/twmb/franz-go/pkg/kmsg"

// apisData lists the data APIs. The maximum versions are the newest that Kafka offers to clients.
// Unlike Kafka 4 (KIP-896), cairn keeps the old versions, except those of Fetch, which would need a
// conversion for each read.
func apisData() []api {
	return []api{
		{key: 0, name: "Produce", min: 0, max: 13, pipelined: true, borrows: true, records: true, staged: true,
			new: func() kmsg.Request { return new(kmsg.ProduceRequest) }, handle: (*Server).handle00Produce},
		{key: 1, name: "Fetch", min: 4, max: 18, borrows: true, staged: true, waits: true,
			new: func() kmsg.Request { return new(kmsg.FetchRequest) }, handle: (*Server).handle01Fetch},
		{key: 2, name: "ListOffsets", min: 0, max: 11,
			new: func() kmsg.Request { return new(kmsg.ListOffsetsRequest) }, handle: (*Server).handle02ListOffsets},
		{key: 3, name: "Metadata", min: 0, max: 13, bulky: true, borrows: true,
			new: func() kmsg.Request { return new(kmsg.MetadataRequest) }, handle: (*Server).handle03Metadata},
		{key: 18, name: "ApiVersions", min: 0, max: 5,
			new: func() kmsg.Request { return new(kmsg.ApiVersionsRequest) }, handle: (*Server).handle18ApiVersions},
		{key: 21, name: "DeleteRecords", min: 0, max: 2,
			new: func() kmsg.Request { return new(kmsg.DeleteRecordsRequest) }, handle: (*Server).handle21DeleteRecords},
		{key: 22, name: "InitProducerId", min: 0, max: 5,
			new: func() kmsg.Request { return new(kmsg.InitProducerIDRequest) }, handle: (*Server).handle22InitProducerID},
		{key: 23, name: "OffsetForLeaderEpoch", min: 0, max: 4,
			new:    func() kmsg.Request { return new(kmsg.OffsetForLeaderEpochRequest) },
			handle: (*Server).handle23OffsetForLeaderEpoch},
		{key: 34, name: "AlterReplicaLogDirs", min: 0, max: 2, bulky: true,
			new: func() kmsg.Request { return new(kmsg.AlterReplicaLogDirsRequest) }, handle: (*Server).handle34AlterReplicaLogDirs},
		{key: 35, name: "DescribeLogDirs", min: 0, max: 4, bulky: true,
			new: func() kmsg.Request { return new(kmsg.DescribeLogDirsRequest) }, handle: (*Server).handle35DescribeLogDirs},
		{key: 60, name: "DescribeCluster", min: 0, max: 2, bulky: true,
			new: func() kmsg.Request { return new(kmsg.DescribeClusterRequest) }, handle: (*Server).handle60DescribeCluster},
		{key: 75, name: "DescribeTopicPartitions", min: 0, max: 0, bulky: true,
			new:    func() kmsg.Request { return new(kmsg.DescribeTopicPartitionsRequest) },
			handle: (*Server).handle75DescribeTopicPartitions},
	}
}
