package settings

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strings"
)

// obsoleteTopicTable defines the topic settings that Kafka 4 has removed. Only topics that set one
// list it.
const obsoleteTopicTable = `message.downconversion.enable	BOOLEAN	true		
message.format.version	STRING	3.0-IV1		
message.timestamp.difference.max.ms	LONG	9223372036854775807	[0,...]	
`

const timestampDifference = "message.timestamp.difference.max.ms"

// segmentBytesMin is Kafka 4's minimum of segment.bytes. The smaller values of Kafka 3 count as this.
const segmentBytesMin = 1 << 20

func isObsoleteTopicSetting(name string) bool {
	return strings.Contains("\n"+obsoleteTopicTable, "\n"+name+"\t")
}

// obsoleteNames are the broker settings that Kafka 3.9's KafkaConfig has and Kafka 4's lacks, and a few
// of Kafka 2. A name with a final dot is a prefix.
var obsoleteNames = strings.Fields(`
	auto.include.jmx.reporter broker.id.generation.enable confluent. control.plane.listener.name
	controlled.shutdown.max.retries controlled.shutdown.retry.backoff.ms eligible.leader.replicas.enable
	group.coordinator.new.enable group.share.enable group.share.max.groups log.initial.task.delay.ms
	log.message.downconversion.enable metadata.log.segment.min.bytes offsets.commit.required.acks
	password.encoder. producer.id.expiration.check.interval.ms quota.consumer.default quota.producer.default
	remote.log.manager.task.retry. reserved.broker.max.id server.max.startup.time.ms
	unclean.leader.election.interval.ms unstable. zookeeper.`)

// successors maps a removed broker setting to those that take its value, unless they are set.
var successors = map[string][]string{
	"delegation.token.master.key": {"delegation.token.secret.key"},
	"log." + timestampDifference:  {"log.message.timestamp.before.max.ms", "log.message.timestamp.after.max.ms"},
}

// addressNames are Kafka 2's predecessors of listeners and advertised.listeners.
var addressNames = []string{"host.name", "port", "advertised.host.name", "advertised.port"}

func isObsolete(name string) bool {
	return slices.ContainsFunc(obsoleteNames, func(o string) bool { return name == o || (strings.HasSuffix(o, ".") && strings.HasPrefix(name, o)) })
}

// IsBrokerName reports whether a name is a broker setting of Kafka 2, 3 or 4, or of cairn.
func IsBrokerName(name string) bool {
	return brokerDefinitions[name] != nil || strings.HasPrefix(name, listenerPrefix) || isObsolete(name) ||
		successors[name] != nil || slices.Contains(addressNames, name)
}

// modernize translates or removes the settings that only older releases of Kafka have, and those that
// concern only Kafka's own connections. It returns the ones without effect.
func modernize(given map[string]string) (values map[string]string, ignored []IgnoredSetting) {
	values = maps.Clone(given)
	translated := translateAddress(values)
	for _, name := range sortedKeys(given) {
		switch {
		case successors[name] != nil:
			for _, next := range successors[name] {
				values[next] = cmp.Or(values[next], given[name])
			}
		case slices.Contains(translated, name):
		case name == "zookeeper.connect":
			ignored = append(ignored, IgnoredSetting{Name: name, Why: "cairn stores its own metadata; several nodes form a cluster with `cairn join` or --join"})
		case strings.HasSuffix(name, "sasl.jaas.config") && strings.Contains(given[name], "ScramLoginModule"):
			ignored = append(ignored, IgnoredSetting{Name: name, Why: "SCRAM needs no login module; its users come from `cairn user create` or an import"})
		case isObsolete(name), slices.Contains(addressNames, name), isIdleListenerSetting(given, name):
			ignored = append(ignored, IgnoredSetting{Name: name})
		case strings.HasPrefix(name, listenerPrefix) && strings.HasSuffix(name, "sasl.jaas.config"):
			ignored = append(ignored, IgnoredSetting{Name: name, Fatal: true, Why: "cairn has no login modules; create the users with `cairn user create`"})
		default:
			continue
		}
		delete(values, name)
	}
	return values, ignored
}

// translateAddress derives the listeners as Kafka 2 does, and returns the names that it has used.
func translateAddress(v map[string]string) (used []string) {
	port := cmp.Or(v["port"], "9092")
	if v["listeners"] == "" && v["host.name"]+v["port"] != "" {
		v["listeners"] = Plaintext + "://" + net.JoinHostPort(v["host.name"], port)
		used = append(used, addressNames[:2]...)
	}
	if host := cmp.Or(v["advertised.host.name"], v["host.name"]); v["advertised.listeners"] == "" && v["advertised.host.name"]+v["advertised.port"] != "" {
		v["advertised.listeners"] = Plaintext + "://" + net.JoinHostPort(host, cmp.Or(v["advertised.port"], port))
		used = append(used, addressNames[2:]...)
	}
	return used
}

// isIdleListenerSetting reports whether a name configures a controller listener, which cairn does not
// open, or the threads or connection limits of another.
func isIdleListenerSetting(values map[string]string, name string) bool {
	listener, setting, ok := splitListenerSetting(name)
	tuning := []string{"num.network.threads", "max.connections", "max.connection.creation.rate"}
	return ok && (slices.Contains(controllersOf(values), listener) || slices.Contains(tuning, setting) || slices.Contains(harmless, setting))
}
