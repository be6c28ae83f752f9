package kafkaserver

import (
	"time"

	"cairn/engine/auth/acl"
	"cairn/engine/broker/controller"
	"cairn/engine/kafka/catalog"
)

// Controller applies the changes that the admin APIs request. *controller.Controller implements it.
// Each method calls its done callback once, on any goroutine, when this node's copy of the cluster
// metadata reflects the result.
type Controller interface {
	CreateTopics(req controller.CreateTopics, done func([]controller.CreatedTopic))
	DeleteTopics(req controller.DeleteTopics, done func([]controller.DeletedTopic))
	CreatePartitions(req controller.CreatePartitions, done func([]controller.TopicResult))
	AlterConfigs(req controller.AlterConfigs, done func([]controller.ResourceResult))
	AlterQuotas(req controller.AlterQuotas, done func([]controller.QuotaResult))
	ElectLeaders(req controller.ElectLeaders, done func([]controller.PartitionResult, *controller.Error))
	AlterReassignments(req controller.AlterReassignments, done func([]controller.PartitionResult))
}

// ACLs changes the cluster's ACLs. *controller.Controller implements it. Each method calls its done
// callback once, on any goroutine, as the methods of Controller do.
type ACLs interface {
	CreateACLs(acls []acl.Binding, done func([]controller.ACLResult))
	DeleteACLs(filters []acl.Filter, done func([]controller.DeletedACLs))
}

// Configs provides the snapshot of the cluster metadata that DescribeConfigs reads.
// *catalog.Catalog implements it.
type Configs interface {
	Current() *catalog.Snapshot
}

// refusal converts a controller error to the error code and message of a response.
func refusal(err *controller.Error) (code int16, message *string) {
	if err == nil {
		return codeNone, nil
	}
	if err.Message != "" {
		message = &err.Message
	}
	return err.Kind.Code, message
}

func millis(ms int32) time.Duration { return time.Duration(ms) * time.Millisecond }
