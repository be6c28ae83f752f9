package kafkaserver

import (
	"errors"
	"fmt"
	"strconv"

	"cairn/engine/auth/acl"
	"cairn/engine/broker/controller"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeConfigs (32), versions 0 to 4: returns the settings of topics, brokers and groups, with
// the source of each value.
//
// Every topic setting is listed, including defaults, because Schema Registry and Connect fail
// without cleanup.policy. Synonyms are ordered from most to least specific, a setting's source is
// that of its first synonym, and sensitive values are null (ConfigHelper). An empty broker name
// selects the cluster-wide dynamic settings, and lists only those that are set. Duplicate resources
// are described once. Client metrics and broker loggers have no settings in cairn, and get an empty
// list.

type resourceName struct {
	kind kmsg.ConfigResourceType
	name string
}

func (s *Server) handle32DescribeConfigs(r *request) {
	req := r.body.(*kmsg.DescribeConfigsRequest)
	snap := s.deps.Configs.Current()
	resp := kmsg.NewPtrDescribeConfigsResponse()
	names := named[resourceName]{}
	for i := range req.Resources {
		res := &req.Resources[i]
		if !names.first(resourceName{res.ResourceType, res.ResourceName}) {
			continue
		}
		out := kmsg.NewDescribeConfigsResponseResource()
		out.ResourceType, out.ResourceName = res.ResourceType, res.ResourceName
		var entries []settings.Entry
		err := r.mayConfigure(acl.DescribeConfigs, controller.ResourceType(res.ResourceType), res.ResourceName)
		if err == nil {
			entries, err = describeResource(snap, res)
		}
		out.ErrorMessage = new(string) // Kafka sends an empty string rather than null, and its tools print it
		if e := controller.AsError(err); e != nil {
			out.ErrorCode, out.ErrorMessage = e.Kind.Code, &e.Message
		}
		out.Configs = make([]kmsg.DescribeConfigsResponseResourceConfig, 0, len(entries))
		for j := range entries {
			out.Configs = append(out.Configs, describedConfig(&entries[j], req.IncludeSynonyms, req.IncludeDocumentation))
		}
		resp.Resources = append(resp.Resources, out)
	}
	r.respond(resp)
}

func describeResource(snap *catalog.Snapshot, res *kmsg.DescribeConfigsRequestResource) ([]settings.Entry, error) {
	invalid := func(format string, args ...any) error {
		return &controller.Error{Kind: kerr.InvalidRequest, Message: fmt.Sprintf(format, args...)}
	}
	switch controller.ResourceType(res.ResourceType) {
	case controller.TopicResource:
		t := visible(snap.Topic(res.ResourceName))
		if t != nil {
			return snap.Settings.DescribeTopic(t.Overrides, t.Partitions[0].Factor(), res.ConfigNames), nil
		}
		if err := controller.CheckName(snap, res.ResourceName); errors.Is(err, kerr.InvalidTopicException) {
			return nil, err
		}
		return nil, &controller.Error{Kind: kerr.UnknownTopicOrPartition}
	case controller.BrokerResource:
		if res.ResourceName == "" {
			return snap.Settings.DescribeBrokerDefault(snap.BrokerCount(), res.ConfigNames), nil
		}
		id, err := strconv.ParseInt(res.ResourceName, 10, 32)
		if err != nil || strconv.FormatInt(id, 10) != res.ResourceName { // "01" must not be accepted as broker 1
			return nil, invalid("Broker id must be an integer, but it is: %s", res.ResourceName)
		}
		if snap.Broker(int32(id)) == nil {
			return nil, invalid("Unexpected broker id, expected %d or empty string, but received %s", snap.Base().BrokerID, res.ResourceName)
		}
		return snap.BrokerSettings(int32(id)).DescribeBroker(snap.BrokerCount(), res.ConfigNames), nil
	case controller.GroupResource:
		if res.ResourceName == "" {
			return nil, invalid("Group name must not be empty")
		}
		overrides, _ := snap.GroupOverrides(res.ResourceName)
		return snap.Settings.DescribeGroup(overrides, res.ConfigNames), nil
	case controller.BrokerLoggerResource, controller.ClientMetricsResource:
		return nil, nil
	}
	return nil, invalid("Unexpected resource type %d for resource %s", res.ResourceType, res.ResourceName)
}

func describedConfig(e *settings.Entry, synonyms, documentation bool) kmsg.DescribeConfigsResponseResourceConfig {
	out := kmsg.NewDescribeConfigsResponseResourceConfig()
	out.Name, out.Value, out.ReadOnly, out.IsSensitive = e.Name, e.Value, e.ReadOnly, e.Sensitive
	out.Source, out.ConfigType = kmsg.ConfigSource(e.Source), kmsg.ConfigType(e.Type)
	out.IsDefault = e.Source == settings.SourceDefault
	if synonyms {
		for _, s := range e.Synonyms {
			syn := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
			syn.Name, syn.Value, syn.Source = s.Name, s.Value, kmsg.ConfigSource(s.Source)
			out.ConfigSynonyms = append(out.ConfigSynonyms, syn)
		}
	}
	if documentation && e.Doc != "" {
		out.Documentation = &e.Doc
	}
	return out
}
