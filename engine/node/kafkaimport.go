package node

import (
	"context"
	"slices"

	"cairn/engine/auth/policy"
	"cairn/engine/broker"
	"cairn/engine/control/backup"
	"cairn/engine/servicekit/kafkaimport"
)

type (
	// KafkaSource names a Kafka cluster to import.
	KafkaSource = kafkaimport.Config
	// KafkaImport turns a running Kafka cluster into a request to restore it.
	KafkaImport = kafkaimport.Import
)

// PlanKafkaImport reads everything but the records of a Kafka cluster. The caller must close the result.
func PlanKafkaImport(ctx context.Context, source KafkaSource) (*KafkaImport, error) {
	return kafkaimport.Plan(ctx, source)
}

func (n *Node) protection() backup.Protection {
	logins := slices.ContainsFunc(n.broker.Listeners(), func(d broker.OpenListener) bool { return d.RequiresLogin })
	return backup.Protection{Logins: logins || n.policy.Get().Authentication == policy.Required, ACLs: broker.ServerOf(n.broker).EnforcesACLs()}
}
