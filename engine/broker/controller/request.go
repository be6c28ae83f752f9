package controller

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Error is a Kafka error code with the message that Kafka's controller would return. An empty
// Message means the code's default message.
type Error struct {
	Kind    *kerr.Error
	Message string
}

// Error returns the error code's name and the message.
func (e *Error) Error() string {
	if e.Message == "" {
		return e.Kind.Message
	}
	return e.Kind.Message + ": " + e.Message
}

// Unwrap returns the error code, so that errors.Is(err, kerr.TopicAlreadyExists) works.
func (e *Error) Unwrap() error { return e.Kind }

// errorText is the JSON form in which an Error is sent between nodes.
type errorText struct {
	Code    int16
	Message string `json:",omitempty"`
}

// MarshalJSON encodes the error code and the message.
func (e *Error) MarshalJSON() ([]byte, error) { return json.Marshal(errorText{e.Kind.Code, e.Message}) }

// UnmarshalJSON decodes the output of MarshalJSON. An unknown code becomes UNKNOWN_SERVER_ERROR.
func (e *Error) UnmarshalJSON(b []byte) error {
	var t errorText
	if err := json.Unmarshal(b, &t); err != nil {
		return err
	}
	e.Kind, e.Message = kerr.TypedErrorForCode(t.Code), t.Message
	if e.Kind == nil {
		e.Kind = kerr.UnknownServerError
	}
	return nil
}

func refuse(kind *kerr.Error, format string, args ...any) *Error {
	return &Error{Kind: kind, Message: fmt.Sprintf(format, args...)}
}

// AsError converts err to an *Error. Nil stays nil, and other errors become UNKNOWN_SERVER_ERROR.
func AsError(err error) *Error {
	var e *Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &e):
		return e
	}
	return refuse(kerr.UnknownServerError, "%v", err)
}

// NewTopic describes a topic to create.
type NewTopic struct {
	Name string
	// Partitions and ReplicationFactor may be -1, which selects the broker's default.
	Partitions        int32
	ReplicationFactor int16
	// Assignments is a manual replica assignment. If it is empty, the controller chooses the
	// replicas.
	Assignments []Assignment
	Configs     []ConfigValue
}

// Assignment is one partition's replicas.
type Assignment struct {
	Partition int32
	Brokers   []int32
}

// ConfigValue is one setting. A nil Value is null, which is rejected, as in Kafka.
type ConfigValue struct {
	Name  string
	Value *string
}

// CreateTopics is a request to create topics. The results are in request order, with one result for
// a duplicate name.
type CreateTopics struct {
	Topics       []NewTopic
	ValidateOnly bool
	Timeout      time.Duration
}

// CreatedTopic is the result for one topic.
type CreatedTopic struct {
	Name              string
	Err               *Error
	ID                catalog.UUID
	Partitions        int32
	ReplicationFactor int16
	// Overrides are the settings that the topic was created with.
	Overrides map[string]string
}

// TopicRef names a topic by name or by id.
type TopicRef struct {
	Name *string
	ID   catalog.UUID
}

// DeleteTopics is a request to delete topics.
type DeleteTopics struct {
	Topics  []TopicRef
	Timeout time.Duration
}

// DeletedTopic is the result for one topic.
type DeletedTopic struct {
	Name *string
	ID   catalog.UUID
	Err  *Error
}

// MorePartitions requests that a topic grow to Count partitions.
type MorePartitions struct {
	Topic string
	Count int32
	// Assignments lists the replicas of each new partition, in order. If it is nil, the controller
	// chooses them.
	Assignments [][]int32
}

// CreatePartitions is a request to add partitions to topics.
type CreatePartitions struct {
	Topics       []MorePartitions
	ValidateOnly bool
	Timeout      time.Duration
}

// TopicResult is the result for one topic.
type TopicResult struct {
	Topic string
	Err   *Error
}

// ResourceType is a type of resource that has settings, numbered as in Kafka's ConfigResource.Type.
type ResourceType int8

// The resource types.
const (
	TopicResource         ResourceType = 2
	BrokerResource        ResourceType = 4
	BrokerLoggerResource  ResourceType = 8
	ClientMetricsResource ResourceType = 16
	GroupResource         ResourceType = 32
)

// ConfigOp is an operation on a setting, numbered as in Kafka's AlterConfigOp.OpType.
type ConfigOp int8

// The operations.
const (
	SetConfig      ConfigOp = 0
	DeleteConfig   ConfigOp = 1
	AppendConfig   ConfigOp = 2
	SubtractConfig ConfigOp = 3
)

// ConfigChange is one operation on one setting. A non-incremental request uses only SetConfig.
type ConfigChange struct {
	Name  string
	Op    ConfigOp
	Value *string
}

// ResourceChange changes the settings of one resource atomically.
type ResourceChange struct {
	Type ResourceType
	// Name is a topic name, a group id or a broker id. For brokers, an empty name means all
	// brokers.
	Name    string
	Changes []ConfigChange
}

// AlterConfigs is a request to change settings. If Incremental is set, only the listed settings
// change. Otherwise all other settings revert to their defaults.
type AlterConfigs struct {
	Resources    []ResourceChange
	Incremental  bool
	ValidateOnly bool
}

// ResourceResult is the result for one resource. Results are in request order.
type ResourceResult struct {
	Type ResourceType
	Name string
	Err  *Error
}

// ElectionType is the type of a leader election, numbered as in Kafka.
type ElectionType int8

// The election types.
const (
	PreferredElection ElectionType = 0
	UncleanElection   ElectionType = 1
)

// TopicPartition names a partition.
type TopicPartition struct {
	Topic     string
	Partition int32
}

// ElectLeaders is a request for leader elections. All selects every partition, and the results then
// omit those that need no election.
type ElectLeaders struct {
	Type       ElectionType
	All        bool
	Partitions []TopicPartition
	Timeout    time.Duration
}

// PartitionResult is the result for one partition.
type PartitionResult struct {
	TopicPartition
	Err *Error
}

// Reassignment requests new replicas for a partition. Nil Replicas cancels the reassignment in
// progress.
type Reassignment struct {
	TopicPartition
	Replicas []int32
}

// AlterReassignments is a request to start or cancel reassignments.
type AlterReassignments struct {
	// KeepFactor rejects reassignments that would change a partition's replication factor
	// (KIP-860).
	KeepFactor bool
	Partitions []Reassignment
	Timeout    time.Duration
}
