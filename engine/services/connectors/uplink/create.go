package uplink

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/negotiation"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
)

const (
	policySetting, sizeSetting = "cleanup.policy", "max.message.bytes"
	// messageBytesDefault is Kafka's default for max.message.bytes, and messageBytesHosted is the
	// most that Confluent Cloud's shared clusters allow.
	messageBytesDefault, messageBytesHosted = 1048588, 8 << 20
)

// create creates a target topic, and reports what the target has refused.
func (r *runner) create(ctx context.Context, t *topic, settings map[string]string) error {
	p := delivery.Proposal{Name: t.target, Partitions: int32(len(t.streams)), Settings: alternatives(settings)}
	a, err := r.target.Negotiate(ctx, p)
	if err != nil {
		return err
	}
	lacking := concessions(p, a)
	switch text := fmt.Sprintf("target topic %s was created %s", t.target, lacking); {
	case compacts(settings) && !compacts(p.Settings[a.Choice]):
		r.incident(task.Incident{Code: codeCompactionRefused, Effect: task.Gap,
			Text: text + "; its retention can delete the last value of a key, so enable compaction there or turn retention off"})
	case lacking != "":
		r.note(codeSettingRefused, text)
	}
	return r.target.Describe(ctx, []string{t.target})
}

// topicSettings returns the settings that a new target topic takes from its source. Retention is not
// among them: a site keeps records for days, and the center for as long as it sees fit. The result is
// empty if the cluster does not tell, since a remote one need not grant DescribeConfigs.
func topicSettings(ctx context.Context, client *kafkaclient.Client, name string) (map[string]string, error) {
	settings, err := describeSettings(ctx, client, name, policySetting, sizeSetting)
	if n, _ := strconv.Atoi(settings[sizeSetting]); n <= messageBytesDefault {
		delete(settings, sizeSetting)
	}
	return settings, err
}

func describeSettings(ctx context.Context, client *kafkaclient.Client, name string, names ...string) (map[string]string, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: names,
	}}
	settings := map[string]string{}
	resp, err := kafkaclient.Request[*kmsg.DescribeConfigsResponse](ctx, client, kafkaclient.AnyBroker, req)
	if kafkaclient.Is(err, kafkaclient.ErrUnsupported, kafkaclient.ErrUnreadable) || err == nil && len(resp.Resources) != 1 {
		return settings, nil
	}
	if err == nil && kerr.IsRetriable(kerr.ErrorForCode(resp.Resources[0].ErrorCode)) {
		err = kerr.ErrorForCode(resp.Resources[0].ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("read the settings of topic %s: %w", name, err)
	}
	for _, c := range resp.Resources[0].Configs {
		if c.Value != nil && slices.Contains(names, c.Name) {
			settings[c.Name] = *c.Value
		}
	}
	return settings, nil
}

func compacts(settings map[string]string) bool {
	return strings.Contains(settings[policySetting], "compact")
}

// alternatives lists the settings and their substitutes, best first. The cleanup policy goes last.
func alternatives(settings map[string]string) (list []map[string]string) {
	sizes := []string{settings[sizeSetting], ""}
	if n, _ := strconv.Atoi(sizes[0]); n > messageBytesHosted {
		sizes = slices.Insert(sizes, 1, strconv.Itoa(messageBytesHosted))
	}
	sizes = slices.Compact(sizes)
	for _, policy := range slices.Compact([]string{settings[policySetting], ""}) {
		for _, size := range sizes {
			choice := map[string]string{policySetting: policy, sizeSetting: size}
			maps.DeleteFunc(choice, func(_, value string) bool { return value == "" })
			list = append(list, choice)
		}
	}
	return list
}

// concessions says how an agreement falls short of its proposal. It is empty if it does not.
func concessions(p delivery.Proposal, a negotiation.Agreement) string {
	var parts []string
	for _, name := range []string{policySetting, sizeSetting} {
		switch want, got := p.Settings[0][name], p.Settings[a.Choice][name]; {
		case got == want:
		case got == "":
			parts = append(parts, fmt.Sprintf("without %s=%.40q", name, want))
		default:
			parts = append(parts, fmt.Sprintf("with %s=%s instead of %.20s", name, got, want))
		}
	}
	if len(parts) > 0 {
		parts[len(parts)-1] += fmt.Sprintf(", which the target refuses (%v)", a.Refusal)
	}
	if a.Replicas > 0 && a.Replicas < negotiation.UsualReplicas {
		parts = append(parts, fmt.Sprintf("with replication factor %d, the target's number of brokers", a.Replicas))
	}
	return strings.Join(parts, " and ")
}
