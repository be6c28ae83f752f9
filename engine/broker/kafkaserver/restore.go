package kafkaserver

import (
	"fmt"

	"cairn/engine/kafka/batch"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Support for full restores. From the start of a restore until its end, the broker serves clients
// only the requests that authenticate them or describe the cluster. Any other request closes the
// connection, which every client retries. So no client reads a partly restored topic, commits an
// offset for it, or writes records that a repeated restore would delete.

// restoringReason is logged when a connection is closed because of a restore.
const restoringReason = "the cluster serves no Kafka clients until `cairn restore` has completed"

// refusedByRestore reports whether an unfinished restore keeps the request from being served.
func (r *request) refusedByRestore() bool {
	if !r.conn.server.deps.Catalog.Current().Restoring || r.conn.isPeer() || r.privileges.has(runBackups) {
		return false
	}
	switch kmsg.Key(r.api.key) {
	case kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.Metadata, kmsg.DescribeCluster, kmsg.DescribeQuorum,
		kmsg.DescribeTopicPartitions, kmsg.DescribeConfigs, kmsg.DescribeLogDirs, kmsg.DescribeACLs, kmsg.DescribeClientQuotas,
		kmsg.DescribeUserSCRAMCredentials:
		return false
	}
	return true
}

// checkRestored validates one partition's data in a restore's Produce request. The data may hold
// several batches. The topic's limits on size and timestamps do not apply, because the batches were
// accepted when they were first produced.
func checkRestored(b []byte) error {
	scan := batch.Scan(b)
	for scan.Next() {
		if h := scan.Header(); h.HasProducerID() || h.Attributes.Transactional() || h.Attributes.Control() {
			return fmt.Errorf("%w: the restored batch at offset %d belongs to a producer or a transaction", batch.ErrInvalid, h.BaseOffset)
		}
		if err := batch.VerifyCRC(scan.Bytes()); err != nil {
			return err
		}
	}
	return scan.Err()
}
