package kafkaserver

import (
	"cairn/engine/auth/acl"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// AlterReplicaLogDirs (34), versions 0 to 2: assigns replicas on this node to log directories.
// Kafka's reassignment tool sends this request if the reassignment plan names log directories,
// which the tool's generated plans do. The request succeeds for a replica that is already in the
// requested directory. A replica that has not arrived on this node yet gets REPLICA_NOT_AVAILABLE,
// which makes the tool retry.
//
// Moving a replica between two log directories of one node is not supported, and gets
// KAFKA_STORAGE_ERROR.

func (s *Server) handle34AlterReplicaLogDirs(r *request) {
	req := r.body.(*kmsg.AlterReplicaLogDirsRequest)
	resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
	may := r.mayCluster(acl.Alter)
	where := map[partitionKey]string{} // the directory of each replica
	known := map[string]LogDir{}
	for _, d := range s.deps.LogDirs.Describe() {
		known[d.Path] = d
		for _, rep := range d.Replicas {
			where[partitionKey{topic: rep.Topic, partition: rep.Partition}] = d.Path
		}
	}
	slots := map[string]int{} // index of each topic in the response
	for i := range req.Dirs {
		dir, ok := known[req.Dirs[i].Dir]
		for j := range req.Dirs[i].Topics {
			requested := &req.Dirs[i].Topics[j]
			at, there := slots[requested.Topic]
			if !there {
				t := kmsg.NewAlterReplicaLogDirsResponseTopic()
				t.Topic = requested.Topic
				at = len(resp.Topics)
				slots[requested.Topic], resp.Topics = at, append(resp.Topics, t)
			}
			for _, p := range requested.Partitions {
				out := kmsg.NewAlterReplicaLogDirsResponseTopicPartition()
				out.Partition = p
				switch is, here := where[partitionKey{topic: requested.Topic, partition: p}]; {
				case !may:
					out.ErrorCode = kerr.ClusterAuthorizationFailed.Code
				case !ok:
					out.ErrorCode = kerr.LogDirNotFound.Code
				case dir.Err != nil || here && is != dir.Path:
					out.ErrorCode = kerr.KafkaStorageError.Code
				case !here:
					out.ErrorCode = kerr.ReplicaNotAvailable.Code
				}
				resp.Topics[at].Partitions = append(resp.Topics[at].Partitions, out)
			}
		}
	}
	r.respond(resp)
}
