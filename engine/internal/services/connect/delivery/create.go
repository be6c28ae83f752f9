package delivery

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/api/kafkaadmin"
	"cairn/engine/internal/servicekit/kafkaclient"
)

// UsualReplicas is the replication factor for a cluster that refuses its own default.
const UsualReplicas = 3

// Proposal describes a topic to create.
type Proposal struct {
	Name       string
	Partitions int32
	// Settings lists the acceptable configurations, best first. It must not be empty.
	Settings []map[string]string
	// ValidateOnly creates nothing.
	ValidateOnly bool
}

// Agreement is the form in which a cluster has accepted a Proposal. It is zero if the topic existed.
type Agreement struct {
	// Choice is an index of Proposal.Settings. Refusal is the response to the choice before it.
	Choice  int
	Refusal error
	// Replicas is -1 for the cluster's default.
	Replicas int16
}

// Create is Negotiate for a topic that needs all of its settings.
func (c *Cluster) Create(ctx context.Context, name string, partitions int32, settings map[string]string) error {
	if _, err := c.Negotiate(ctx, Proposal{Name: name, Partitions: partitions, Settings: []map[string]string{settings}}); err != nil {
		return err
	}
	return c.Describe(ctx, []string{name})
}

// Negotiate creates a topic with the first settings that the cluster accepts. It succeeds if the
// topic exists. The replication factor is the cluster's default or, if that is refused, 3.
func (c *Cluster) Negotiate(ctx context.Context, p Proposal) (a Agreement, err error) {
	factors := []int16{-1, UsualReplicas}
	// Only a cluster without defaults (KIP-464) gets fewer replicas. Another one may refuse its
	// default because brokers are offline, and the topic would stay underreplicated.
	defaults, err := c.Client.Supports(ctx, kmsg.CreateTopics, 4)
	if brokers := len(c.Client.Brokers()); !defaults && brokers > 0 && brokers < UsualReplicas {
		factors = append(factors, int16(brokers))
	}
	if err == nil {
		a, err = negotiate(len(p.Settings), factors, func(a Agreement) error { return c.create(ctx, p, a) })
	}
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return a, fmt.Errorf("create topic %s: %w", p.Name, err)
	}
	return a, nil
}

// negotiate tries every factor before it gives up a setting, because POLICY_VIOLATION does not say
// which of the two is the cause.
func negotiate(choices int, factors []int16, try func(Agreement) error) (_ Agreement, err error) {
	var a Agreement
	for a.Choice = range choices {
		var refusal error
		for _, a.Replicas = range factors {
			switch err = try(a); {
			case err == nil:
				return a, nil
			case kafkaclient.Is(err, kerr.PolicyViolation, kerr.InvalidConfig, kerr.InvalidRequest):
				refusal = err
			case !errors.Is(err, kerr.InvalidReplicationFactor):
				return Agreement{}, err
			}
		}
		if refusal == nil {
			break
		}
		a.Refusal, err = refusal, refusal
	}
	return Agreement{}, err
}

func (c *Cluster) create(ctx context.Context, p Proposal, a Agreement) error {
	topic := kafkaadmin.NewTopic(p.Name, p.Partitions, a.Replicas, p.Settings[a.Choice])
	req := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}, TimeoutMillis: 15_000, ValidateOnly: p.ValidateOnly}
	resp, err := kafkaclient.Request[*kmsg.CreateTopicsResponse](ctx, c.Client, c.Client.Controller(), req)
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 {
		return kafkaclient.ErrOmitted
	}
	return kafkaclient.Error(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage)
}
