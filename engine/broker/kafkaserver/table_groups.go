package kafkaserver

import "github.com/twmb/franz-go/pkg/kmsg"

// apisGroups lists the group APIs. The minimum versions match Kafka 4 (KIP-896). JoinGroup starts
// at version 0, because old librdkafka probes for version 0 and kafka-go uses only version 1
// (KAFKA-19444).
func apisGroups() []api {
	return []api{
		{key: 8, name: "OffsetCommit", min: 0, max: 10,
			new: func() kmsg.Request { return new(kmsg.OffsetCommitRequest) }, handle: (*Server).handle08OffsetCommit},
		{key: 9, name: "OffsetFetch", min: 0, max: 10,
			new: func() kmsg.Request { return new(kmsg.OffsetFetchRequest) }, handle: (*Server).handle09OffsetFetch},
		{key: 10, name: "FindCoordinator", min: 0, max: 6,
			new: func() kmsg.Request { return new(kmsg.FindCoordinatorRequest) }, handle: (*Server).handle10FindCoordinator},
		{key: 11, name: "JoinGroup", min: 0, max: 9, waits: true,
			new: func() kmsg.Request { return new(kmsg.JoinGroupRequest) }, handle: (*Server).handle11JoinGroup},
		{key: 12, name: "Heartbeat", min: 0, max: 4,
			new: func() kmsg.Request { return new(kmsg.HeartbeatRequest) }, handle: (*Server).handle12Heartbeat},
		{key: 13, name: "LeaveGroup", min: 0, max: 5,
			new: func() kmsg.Request { return new(kmsg.LeaveGroupRequest) }, handle: (*Server).handle13LeaveGroup},
		{key: 14, name: "SyncGroup", min: 0, max: 5, waits: true,
			new: func() kmsg.Request { return new(kmsg.SyncGroupRequest) }, handle: (*Server).handle14SyncGroup},
		{key: 15, name: "DescribeGroups", min: 0, max: 6, bulky: true,
			new: func() kmsg.Request { return new(kmsg.DescribeGroupsRequest) }, handle: (*Server).handle15DescribeGroups},
		{key: 16, name: "ListGroups", min: 0, max: 5, bulky: true,
			new: func() kmsg.Request { return new(kmsg.ListGroupsRequest) }, handle: (*Server).handle16ListGroups},
		{key: 42, name: "DeleteGroups", min: 0, max: 3,
			new: func() kmsg.Request { return new(kmsg.DeleteGroupsRequest) }, handle: (*Server).handle42DeleteGroups},
		{key: 47, name: "OffsetDelete", min: 0, max: 0,
			new: func() kmsg.Request { return new(kmsg.OffsetDeleteRequest) }, handle: (*Server).handle47OffsetDelete},
		{key: 68, name: "ConsumerGroupHeartbeat", min: 0, max: 1,
			new:    func() kmsg.Request { return new(kmsg.ConsumerGroupHeartbeatRequest) },
			handle: handle68ConsumerGroupHeartbeat},
		{key: 69, name: "ConsumerGroupDescribe", min: 0, max: 1, bulky: true,
			new:    func() kmsg.Request { return new(kmsg.ConsumerGroupDescribeRequest) },
			handle: handle69ConsumerGroupDescribe},
	}
}
