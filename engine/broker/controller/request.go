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
	Code    int16  `json:"Code"`
	Message string `json:"Message,omitempty"`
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
	Name string `json:"Name"`
	// Partitions and ReplicationFactor may be -1, which selects the broker's default.
	Partitions        int32 `json:"Partitions"`
	ReplicationFactor int16 `json:"ReplicationFactor"`
	// Assignments is a manual replica assignment. If it is empty, the controller chooses the
	// replicas.
	Assignments []Assignment  `json:"Assignments"`
	Configs     []ConfigValue `json:"Configs"`
}

// Assignment is one partition's replicas.
type Assignment struct {
	Partition int32   `json:"Partition"`
	Brokers   []int32 `json:"Brokers"`
}

// ConfigValue is one setting. A nil Value is null, which is rejected, as in Kafka.
type ConfigValue struct {
	Name  string  `json:"Name"`
	Value *string `json:"Value"`
}

// CreateTopics is a request to create topics. The results are in request order, with one result for
// a duplicate name.
type CreateTopics struct {
	Topics       []NewTopic    `json:"Topics"`
	ValidateOnly bool          `json:"ValidateOnly"`
	Timeout      time.Duration `json:"Timeout"`
}

// CreatedTopic is the result for one topic.
type CreatedTopic struct {
	Name              string       `json:"Name"`
	Err               *Error       `json:"Err"`
	ID                catalog.UUID `json:"ID"`
	Partitions        int32        `json:"Partitions"`
	ReplicationFactor int16        `json:"ReplicationFactor"`
	// Overrides are the settings that the topic was created with.
	Overrides map[string]string `json:"Overrides"`
}

// TopicRef names a topic by name or by id.
type TopicRef struct {
	Name *string      `json:"Name"`
	ID   catalog.UUID `json:"ID"`
}

// DeleteTopics is a request to delete topics.
type DeleteTopics struct {
	Topics  []TopicRef    `json:"Topics"`
	Timeout time.Duration `json:"Timeout"`
}

// DeletedTopic is the result for one topic.
type DeletedTopic struct {
	Name *string      `json:"Name"`
	ID   catalog.UUID `json:"ID"`
	Err  *Error       `json:"Err"`
}

// MorePartitions requests that a topic grow to Count partitions.
type MorePartitions struct {
	Topic string `json:"Topic"`
	Count int32  `json:"Count"`
	// Assignments lists the replicas of each new partition, in order. If it is nil, the controller
	// chooses them.
	Assignments [][]int32 `json:"Assignments"`
}

// CreatePartitions is a request to add partitions to topics.
type CreatePartitions struct {
	Topics       []MorePartitions `json:"Topics"`
	ValidateOnly bool             `json:"ValidateOnly"`
	Timeout      time.Duration    `json:"Timeout"`
}

// TopicResult is the result for one topic.
type TopicResult struct {
	Topic string `json:"Topic"`
	Err   *Error `json:"Err"`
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
	Name  string   `json:"Name"`
	Op    ConfigOp `json:"Op"`
	Value *string  `json:"Value"`
}

// ResourceChange changes the settings of one resource atomically.
type ResourceChange struct {
	Type ResourceType `json:"Type"`
	// Name is a topic name, a group id or a broker id. For brokers, an empty name means all
	// brokers.
	Name    string         `json:"Name"`
	Changes []ConfigChange `json:"Changes"`
}

// AlterConfigs is a request to change settings. If Incremental is set, only the listed settings
// change. Otherwise all other settings revert to their defaults.
type AlterConfigs struct {
	Resources    []ResourceChange `json:"Resources"`
	Incremental  bool             `json:"Incremental"`
	ValidateOnly bool             `json:"ValidateOnly"`
}

// ResourceResult is the result for one resource. Results are in request order.
type ResourceResult struct {
	Type ResourceType `json:"Type"`
	Name string       `json:"Name"`
	Err  *Error       `json:"Err"`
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
	Topic     string `json:"Topic"`
	Partition int32  `json:"Partition"`
}

// ElectLeaders is a request for leader elections. All selects every partition, and the results then
// omit those that need no election.
type ElectLeaders struct {
	Type       ElectionType     `json:"Type"`
	All        bool             `json:"All"`
	Partitions []TopicPartition `json:"Partitions"`
	Timeout    time.Duration    `json:"Timeout"`
}

// PartitionResult is the result for one partition.
type PartitionResult struct {
	TopicPartition
	Err *Error `json:"Err"`
}

// Reassignment requests new replicas for a partition. Nil Replicas cancels the reassignment in
// progress.
type Reassignment struct {
	TopicPartition
	Replicas []int32 `json:"Replicas"`
}

// AlterReassignments is a request to start or cancel reassignments.
type AlterReassignments struct {
	// KeepFactor rejects reassignments that would change a partition's replication factor
	// (KIP-860).
	KeepFactor bool           `json:"KeepFactor"`
	Partitions []Reassignment `json:"Partitions"`
	Timeout    time.Duration  `json:"Timeout"`
}
