package kafkaserver

import (
	"sync"
	"time"

	"cairn/engine/auth/acl"
	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ListPartitionReassignments (46), version 0: lists the reassignments in progress. A null list
// selects all partitions. kafka-topics --describe sends this request before it prints anything.
//
// Kafka forwards the request to the controller. In cairn, any node responds, once its copy of the
// cluster metadata is up to date. Without that wait, a client that had just started a reassignment
// through another node would find none and assume that it had finished. If the ensemble has no
// leader, the node responds with what it knows, so that operators can still inspect an unhealthy
// cluster.

// recentWait is how long a request waits for this node's copy of the cluster metadata to become up
// to date.
const recentWait = 2 * time.Second

func (s *Server) handle46ListPartitionReassignments(r *request) {
	if !r.mayCluster(acl.Describe) {
		resp := kmsg.NewPtrListPartitionReassignmentsResponse()
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		r.respond(resp)
		return
	}
	s.whenRecent(func() { s.respondWithReassignments(r) })
}

// whenRecent calls f once this node's cluster metadata includes every change committed before the
// call, or after recentWait at the latest. f is called once, on any goroutine.
func (s *Server) whenRecent(f func()) {
	if s.deps.Recent == nil {
		f()
		return
	}
	var once sync.Once
	late := time.AfterFunc(recentWait, func() { once.Do(f) })
	s.deps.Recent(func(error) {
		late.Stop()
		once.Do(f)
	})
}

func (s *Server) respondWithReassignments(r *request) {
	req := r.body.(*kmsg.ListPartitionReassignmentsRequest)
	snap := s.deps.Catalog.Current()
	resp := kmsg.NewPtrListPartitionReassignmentsResponse()
	if req.Topics == nil {
		for t := range snap.Topics() {
			all := make([]int32, len(t.Partitions))
			for i := range all {
				all[i] = int32(i)
			}
			listReassignments(resp, visible(t), all)
		}
	}
	for i := range req.Topics {
		listReassignments(resp, visible(snap.Topic(req.Topics[i].Topic)), req.Topics[i].Partitions)
	}
	r.respond(resp)
}

func listReassignments(resp *kmsg.ListPartitionReassignmentsResponse, t *catalog.Topic, partitions []int32) {
	if t == nil {
		return
	}
	out := kmsg.NewListPartitionReassignmentsResponseTopic()
	out.Topic = t.Name
	for _, i := range partitions {
		p := t.Partition(i)
		if p == nil || !p.Reassigning() {
			continue
		}
		part := kmsg.NewListPartitionReassignmentsResponseTopicPartition()
		part.Partition, part.Replicas, part.AddingReplicas, part.RemovingReplicas = i, p.Replicas, p.Adding, p.Removing
		out.Partitions = append(out.Partitions, part)
	}
	if len(out.Partitions) > 0 {
		resp.Topics = append(resp.Topics, out)
	}
}
