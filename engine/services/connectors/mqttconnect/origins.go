package mqttconnect

import (
	"fmt"
	"time"

	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

// originsLifetime is how long a sink trusts its list of the sources.
const originsLifetime = 5 * time.Second

// origins keeps two pairs of a source and a sink from returning a message to where it was
// published. A sink that relays a record marks it with the source's broker and the MQTT topic
// there. Another sink skips the message if it would publish to that same broker and topic.
type origins struct {
	env *task.Env
	own string // the sink's broker
	// brokers has the broker of the sources that write to each Kafka topic, unless they differ.
	brokers map[string]string
	expires time.Duration
}

// brokerOf returns a name for a connector's broker, which is not empty.
func brokerOf(c settings.Config) string {
	if u, err := parseURL(c.String(urlSetting)); err == nil && u.Host != "" {
		return u.Host
	}
	return builtinName
}

// mark returns a value of sinkHeader. It is a hash, because other brokers need not learn an
// address.
func (o *origins) mark(broker, mqttTopic string) string {
	return fmt.Sprintf("from:%x", hashOf(&mqttclient.Message{Topic: mqttTopic, Payload: []byte(o.env.ClusterID + " " + broker)}))
}

// properties returns the mark for a record that a source has written, if its broker is known.
func (o *origins) properties(kafkaTopic string, r *records.Record) []mqttclient.Property {
	if o.env.Stored == nil || string(r.LastHeader(sourceHeader)) != kafkaTopic {
		return nil
	}
	if now := o.env.Clock.Now().Mono; o.brokers == nil || now >= o.expires {
		o.brokers, o.expires = sourceBrokers(o.env.Stored(sourceType)), now+originsLifetime
	}
	broker := o.brokers[kafkaTopic]
	if broker == "" {
		return nil
	}
	return []mqttclient.Property{{Name: sinkHeader, Value: o.mark(broker, string(r.Key))}}
}

func sourceBrokers(sources []task.Peer) map[string]string {
	brokers := map[string]string{}
	for _, source := range sources {
		kafkaTopic, broker := source.Config.String(kafkaTopicSetting), brokerOf(source.Config)
		if other, found := brokers[kafkaTopic]; found && other != broker {
			broker = ""
		}
		brokers[kafkaTopic] = broker
	}
	return brokers
}
