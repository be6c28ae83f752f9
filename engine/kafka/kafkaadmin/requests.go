package kafkaadmin

import (
	"cairn/engine/auth/acl"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The functions of this file send one request, and do not retry it.

// DescribeTopic returns a topic's metadata, which is nil without a response, and its error. With
// create, the broker may create a missing topic.
func DescribeTopic(ctx context.Context, client kmsg.Requestor, name string, create bool) (*kmsg.MetadataResponseTopic, error) {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}, AllowAutoTopicCreation: create}
	resp, err := req.RequestWith(ctx, client)
	t, err := Only(valueOf(resp).Topics, err)
	if err != nil {
		return nil, err
	}
	return &t, kerr.ErrorForCode(t.ErrorCode)
}

// NewTopic describes a topic to create. A number of -1 stands for the broker's default.
func NewTopic(name string, partitions int32, factor int16, settings map[string]string) kmsg.CreateTopicsRequestTopic {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: factor}
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: new(settings[key])})
	}
	return topic
}

// CreateTopic creates a topic. The timeout is how long the controller may work on it.
func CreateTopic(ctx context.Context, client kmsg.Requestor, topic kmsg.CreateTopicsRequestTopic, timeout time.Duration, dryRun bool) error {
	return CreateTopics(ctx, client, []kmsg.CreateTopicsRequestTopic{topic}, timeout, dryRun)[0]
}

// Setting is a setting as a broker reports it.
type Setting = kmsg.DescribeConfigsResponseResourceConfig

// DescribeSettings returns the named settings of a resource, or else all, sorted by name. With
// detailed, they have their synonyms and their documentation.
func DescribeSettings(ctx context.Context, client kmsg.Requestor, kind kmsg.ConfigResourceType, name string, detailed bool, names ...string) ([]Setting, error) {
	described, err := describeResources(ctx, client, kind, []string{name}, detailed, names)
	return settingsOf(Only(described, err))
}

// DescribeTopicSettings sends one request for several topics. The function that it returns is
// DescribeSettings for one of them.
func DescribeTopicSettings(ctx context.Context, client kmsg.Requestor, topics []string) func(topic string) ([]Setting, error) {
	described, err := describeResources(ctx, client, kmsg.ConfigResourceTypeTopic, topics, false, nil)
	byTopic := map[string][]kmsg.DescribeConfigsResponseResource{}
	for _, r := range described {
		byTopic[r.ResourceName] = append(byTopic[r.ResourceName], r)
	}
	return func(topic string) ([]Setting, error) { return settingsOf(Only(byTopic[topic], err)) }
}

func describeResources(ctx context.Context, client kmsg.Requestor, kind kmsg.ConfigResourceType, resources []string, detailed bool, names []string) ([]kmsg.DescribeConfigsResponseResource, error) {
	req := &kmsg.DescribeConfigsRequest{IncludeSynonyms: detailed, IncludeDocumentation: detailed}
	for _, name := range resources {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name, ConfigNames: names})
	}
	resp, err := req.RequestWith(ctx, client)
	return valueOf(resp).Resources, err
}

func settingsOf(r kmsg.DescribeConfigsResponseResource, err error) ([]Setting, error) {
	slices.SortFunc(r.Configs, func(a, b Setting) int { return cmp.Compare(a.Name, b.Name) })
	return r.Configs, cmp.Or(err, ResponseError(r.ErrorCode, r.ErrorMessage))
}

// AlterSettings changes settings of a resource atomically. A nil value resets a setting.
func AlterSettings(ctx context.Context, client kmsg.Requestor, kind kmsg.ConfigResourceType, name string, changes map[string]*string, dryRun bool) error {
	return AlterAllSettings(ctx, client, []kmsg.IncrementalAlterConfigsRequestResource{SettingChanges(kind, name, changes)}, dryRun)[0]
}

// ACLCreation returns an ACL as CreateACLs and DeleteACL take it.
func ACLCreation(b acl.Binding) kmsg.CreateACLsRequestCreation {
	return kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceType(b.Type), ResourceName: b.Name, ResourcePatternType: kmsg.ACLResourcePatternType(b.Pattern),
		Principal: b.Principal, Host: b.Host, Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
	}
}

// DeleteACL deletes exactly the given ACL, and reports whether it existed.
func DeleteACL(ctx context.Context, client kmsg.Requestor, a kmsg.CreateACLsRequestCreation) (existed bool, _ error) {
	deleted, errs := DeleteACLs(ctx, client, []kmsg.DeleteACLsRequestFilter{ExactACL(a)})
	return deleted > 0, errs[0]
}

// AlterQuota changes the quotas of one entity.
func AlterQuota(ctx context.Context, client kmsg.Requestor, entry kmsg.AlterClientQuotasRequestEntry) error {
	return AlterQuotas(ctx, client, []kmsg.AlterClientQuotasRequestEntry{entry})[0]
}

// Reassign starts the reassignments of a topic's partitions. A nil target cancels one. It sends a
// request even if there are none, so that a caller without the right to reassign is always refused.
func Reassign(ctx context.Context, client kmsg.Requestor, topic string, changes []ReplicaChange, timeout time.Duration) error {
	wanted := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: topic}
	for _, c := range changes {
		wanted.Partitions = append(wanted.Partitions, kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: c.Partition, Replicas: c.To})
	}
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics, req.TimeoutMillis, req.AllowReplicationFactorChange = []kmsg.AlterPartitionAssignmentsRequestTopic{wanted}, int32(timeout.Milliseconds()), true
	resp, err := req.RequestWith(ctx, client)
	if err = cmp.Or(err, ResponseError(valueOf(resp).ErrorCode, valueOf(resp).ErrorMessage)); err != nil {
		return fmt.Errorf("reassign %s: %w", topic, err)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := ResponseError(p.ErrorCode, p.ErrorMessage); err != nil {
				return fmt.Errorf("reassign %s-%d: %w", topic, p.Partition, err)
			}
		}
	}
	return nil
}
