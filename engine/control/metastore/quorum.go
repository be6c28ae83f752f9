package metastore

import (
	"net"
	"strconv"

	"cairn/engine/broker/kafkaserver"
	"cairn/engine/ensemble"
)

// DescribeQuorum returns the function with which the broker presents the ensemble to Kafka's tools
// as the cluster's metadata quorum. The status function reports the state of the members.
func (s *Store) DescribeQuorum(status func(done func(ensemble.Cluster, error))) func(done func(kafkaserver.Quorum, error)) {
	return func(done func(kafkaserver.Quorum, error)) {
		status(func(c ensemble.Cluster, err error) {
			if err != nil {
				done(kafkaserver.Quorum{}, err)
				return
			}
			q := kafkaserver.Quorum{Leader: int32(c.Leader), Epoch: int32(c.Term), End: int64(s.ensemble.Status().Applied)}
			if c.Leader == 0 {
				q.Leader = -1
			}
			for _, m := range c.Members {
				member := kafkaserver.QuorumMember{
					ID: int32(m.Server), Votes: m.State == "leader" || m.State == "follower", Alive: m.Alive, Behind: m.Behind,
				}
				if host, port, err := net.SplitHostPort(m.Peer); err == nil {
					number, _ := strconv.ParseUint(port, 10, 16)
					member.Host, member.Port = host, uint16(number)
				}
				q.Members = append(q.Members, member)
			}
			done(q, nil)
		})
	}
}
