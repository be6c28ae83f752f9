package loss

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/kafka/settings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// layers has the values of the settings from which a topic's effective ones follow, by their source.
type layers map[kmsg.ConfigSource]map[string]string

// add takes the settings of a topic or a broker, with their synonyms.
func (l layers) add(described []kafkaadmin.Setting) layers {
	for _, s := range described {
		// As in Kafka, a topic lists no synonym that has another unit, such as log.retention.hours.
		if d, ok := settings.TopicDefinition(s.Name); ok && len(s.ConfigSynonyms) == 0 && len(d.Synonyms) > 0 {
			l.set(kmsg.ConfigSourceDefaultConfig, d.Synonyms[0], s.Value)
		}
		for _, synonym := range s.ConfigSynonyms {
			l.set(synonym.Source, synonym.Name, synonym.Value)
		}
	}
	return l
}

func (l layers) set(source kmsg.ConfigSource, name string, value *string) {
	if value == nil {
		delete(l[source], name)
		return
	}
	if l[source] == nil {
		l[source] = map[string]string{}
	}
	l[source][name] = *value
}

func (l layers) topic() *settings.Topic {
	static := settings.NewStatic(l[kmsg.ConfigSourceDefaultConfig], l[kmsg.ConfigSourceStaticBrokerConfig])
	broker := settings.NewBroker(static, l[kmsg.ConfigSourceDynamicDefaultBrokerConfig], l[kmsg.ConfigSourceDynamicBrokerConfig])
	return broker.Topic(l[kmsg.ConfigSourceDynamicTopicConfig])
}

// RetentionOf returns the Retention of each topic whose settings the caller may read.
func RetentionOf(ctx context.Context, client kmsg.Requestor, topics ...string) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	words := map[string]string{}
	for topic, l := range describe(ctx, client, topics, "cleanup.policy", "retention.ms", "retention.bytes") {
		if l != nil {
			words[topic] = Retention(l.topic())
		}
	}
	return words
}

// describe yields the named settings of each topic, or all, or nil if they cannot be read.
func describe(ctx context.Context, client kmsg.Requestor, topics []string, names ...string) iter.Seq2[string, layers] {
	return func(yield func(string, layers) bool) {
		for chunk := range slices.Chunk(topics, kafkaadmin.TopicsPerQuery) {
			req, found := kmsg.DescribeConfigsRequest{IncludeSynonyms: true}, map[string]layers{}
			for _, topic := range chunk {
				req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: names})
			}
			resp, err := req.RequestWith(ctx, client)
			for i := 0; err == nil && i < len(resp.Resources); i++ {
				if r := resp.Resources[i]; r.ErrorCode == 0 {
					found[r.ResourceName] = layers{}.add(r.Configs)
				}
			}
			for _, topic := range chunk {
				if !yield(topic, found[topic]) {
					return
				}
			}
		}
	}
}

// OfSettings returns the losses and risks of a call of kafkaadmin.AlterSettings, for a topic or for
// brokers. The caller must have validated the change.
func OfSettings(ctx context.Context, client kmsg.Requestor, kind kmsg.ConfigResourceType, name string, changes map[string]*string, now time.Time) (all []Loss) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	source, req := kmsg.ConfigSourceDynamicDefaultBrokerConfig, kmsg.MetadataRequest{}
	switch {
	case kind == kmsg.ConfigResourceTypeTopic:
		source, req.Topics = kmsg.ConfigSourceDynamicTopicConfig, []kmsg.MetadataRequestTopic{{Topic: &name}}
	case !changesDefaults(changes):
		return nil
	case name != "":
		source = kmsg.ConfigSourceDynamicBrokerConfig
	}
	unreadable := Loss{Kind: "topic", Name: "settings", Records: Unknown, Reasons: []string{"the current settings cannot be read, so the change may delete records"}}
	unreadable.Unnamed = slices.ContainsFunc(slices.Collect(maps.Keys(changes)), concernsRetention)
	metadata, err := req.RequestWith(ctx, client)
	if err != nil || len(metadata.Brokers) == 0 {
		return []Loss{unreadable}
	}
	if source != kmsg.ConfigSourceDynamicBrokerConfig {
		name = strconv.Itoa(int(metadata.Brokers[0].NodeID))
	}
	var inherited []kafkaadmin.Setting
	if kind != kmsg.ConfigResourceTypeTopic || slices.Contains(slices.Collect(maps.Values(changes)), nil) {
		inherited, err = kafkaadmin.DescribeSettings(ctx, client, kmsg.ConfigResourceTypeBroker, name, true)
	}
	replicas := map[string]int{}
	for _, t := range metadata.Topics {
		if t.Topic != nil && len(t.Partitions) > 0 && (!t.IsInternal || req.Topics != nil) {
			replicas[*t.Topic] = len(t.Partitions[0].Replicas)
		}
	}
	for topic, values := range describe(ctx, client, slices.Sorted(maps.Keys(replicas))) {
		if values == nil || err != nil {
			unreadable.Name = topic
			all = append(all, unreadable)
			continue
		}
		was := values.add(inherited).topic()
		for setting, value := range changes {
			values.set(source, setting, value)
		}
		next := values.topic()
		l := OfChange(ctx, client, topic, was, next, now)
		l.Risks = Risks(was, next, replicas[topic])
		if len(l.Reasons)+len(l.Risks) > 0 {
			all = append(all, l)
		}
	}
	return all
}

// concernsRetention reports whether a topic's or a broker's setting can make Shortens true.
func concernsRetention(name string) bool {
	return strings.Contains(name, "retention") || strings.HasSuffix(name, "cleanup.policy") || strings.HasSuffix(name, "min.compaction.lag.ms")
}

// changesDefaults reports whether a topic can inherit one of the broker settings.
func changesDefaults(changes map[string]*string) bool {
	return slices.ContainsFunc(settings.TopicNames(), func(name string) bool {
		d, _ := settings.TopicDefinition(name)
		return slices.ContainsFunc(d.Synonyms, func(synonym string) bool {
			_, changed := changes[synonym]
			return changed
		})
	})
}
