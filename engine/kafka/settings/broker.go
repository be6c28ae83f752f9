package settings

import (
	"cmp"
	"errors"
	"maps"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Static holds the settings that are fixed while the node runs: the operator's configuration, and
// the defaults in which cairn differs from Kafka. Examples of such defaults are segments sized to
// the disk, 16 partitions for internal topics, and the replication factor "auto".
type Static struct {
	defaults map[string]string
	operator map[string]string
}

// builtIn are cairn's defaults that differ from Kafka's.
var builtIn = map[string]string{
	"min.insync.replicas":                      Auto,
	"default.replication.factor":               Auto,
	"offsets.topic.num.partitions":             "16",
	"offsets.topic.replication.factor":         Auto,
	"transaction.state.log.num.partitions":     "16",
	"transaction.state.log.replication.factor": Auto,
	"transaction.state.log.min.isr":            Auto,
}

// NewStatic returns the static broker settings. Both maps are keyed by Kafka's names, and are
// copied:
//
//   - defaults holds values derived from the hardware, which DescribeConfigs reports as defaults.
//   - operator holds the node's configuration, which DescribeConfigs reports as static.
//
// Values should have passed CheckStatic; a value that does not parse is ignored.
func NewStatic(defaults, operator map[string]string) *Static {
	s := &Static{defaults: maps.Clone(builtIn), operator: map[string]string{}}
	maps.Copy(s.defaults, defaults)
	maps.Copy(s.operator, operator)
	return s
}

// DefaultsOnly returns s without this node's configured values. It stands in for the settings of
// another node, whose configuration is unknown here.
func (s *Static) DefaultsOnly() *Static { return &Static{defaults: s.defaults} }

// MinInSync returns the min.insync.replicas from this node's configuration, or auto if it is unset.
func (s *Static) MinInSync() string { return cmp.Or(s.operator["min.insync.replicas"], Auto) }

// RackAwareSelector is the only class that replica.selector.class supports (KIP-392).
const RackAwareSelector = "org.apache.kafka.common.replica.RackAwareReplicaSelector"

// CheckStatic validates the operator's broker settings, keyed by Kafka's names. It reports all problems.
func CheckStatic(values map[string]string) error {
	var errs []error
	for _, name := range sortedKeys(values) {
		errs = append(errs, checkStatic(values, name))
	}
	return errors.Join(append(errs, CheckDurability(NewBroker(NewStatic(nil, values), nil, nil).Topic(nil)))...)
}

func checkStatic(values map[string]string, name string) error {
	d, value := brokerDefinitions[name], values[name]
	switch {
	case d == nil && strings.HasPrefix(name, listenerPrefix):
		return checkListener(values, name)
	case d == nil:
		return &Invalid{Name: name, text: "Unknown broker config name: " + name + "; correct it, or replace it if it belongs to a plug-in or to an image's start script"}
	case value == Auto && mayBeAuto(name):
		return nil
	case name == "replica.selector.class" && value != "" && value != RackAwareSelector:
		return invalid(name, value, "it must be empty or "+RackAwareSelector)
	}
	_, err := d.accept(value)
	return err
}

// mayBeAuto reports whether a setting accepts the value "auto".
func mayBeAuto(name string) bool { return builtIn[name] == Auto }

// Broker is an immutable snapshot of one broker's settings.
type Broker struct {
	static   *Static
	all, own map[string]string
	defaults *Topic // the settings of a topic without overrides
	// parsed maps the name of each setting that has been read to its *parsed value. Some settings
	// are read for every request.
	parsed sync.Map
}

// NewBroker combines static and dynamic settings. The map named all holds the cluster-wide dynamic
// settings, and the map named own holds this broker's. Both are retained and must not be modified
// afterwards.
func NewBroker(static *Static, all, own map[string]string) *Broker {
	b := &Broker{static: static, all: all, own: own}
	b.defaults = b.topic(nil)
	return b
}

// standard returns the default of a setting. ok is false if the default is null.
func (b *Broker) standard(name string) (value string, source Source, ok bool) {
	if v, ok := b.static.defaults[name]; ok {
		return v, SourceDefault, true
	}
	d := brokerDefinitions[name]
	if d == nil || d.Null {
		return "", SourceDefault, false
	}
	return d.Default, SourceDefault, true
}

// value returns the valid value of highest precedence for a setting. The result is null if the
// setting has no value.
func (b *Broker) value(name string) parsed {
	if p, ok := b.parsed.Load(name); ok {
		return *p.(*parsed)
	}
	p := b.resolve(name)
	b.parsed.Store(name, &p)
	return p
}

func (b *Broker) resolve(name string) parsed {
	d := brokerDefinitions[name]
	if d == nil {
		panic("settings: no broker setting " + name)
	}
	for _, from := range []map[string]string{b.own, b.all, b.static.operator, b.static.defaults} {
		if v, ok := from[name]; ok {
			if v == Auto && mayBeAuto(name) {
				return parsed{}
			}
			if p, err := d.accept(v); err == nil {
				return p
			}
		}
	}
	if d.Null {
		return parsed{null: true}
	}
	p, _ := d.parse(d.Default)
	return p
}

// IsSet reports whether a broker setting has a static or dynamic value, even one that equals its
// default.
func (b *Broker) IsSet(name string) bool {
	return b.own[name] != "" || b.all[name] != "" || b.static.operator[name] != ""
}

// Int returns an integer broker setting, or 0 if it is auto or null. The name must exist.
func (b *Broker) Int(name string) int64 { return b.value(name).number }

// Bool returns a boolean broker setting. The name must exist.
func (b *Broker) Bool(name string) bool { return b.value(name).truth }

// Real returns a floating-point broker setting. The name must exist.
func (b *Broker) Real(name string) float64 { return b.value(name).real }

// Text returns a broker setting as a string, which is empty for null. The name must exist.
func (b *Broker) Text(name string) string {
	if p := b.value(name); !p.null {
		return brokerDefinitions[name].format(p)
	}
	return ""
}

// Milliseconds converts a broker setting in milliseconds to a duration. Negative values are
// returned as -1. The name must exist.
func (b *Broker) Milliseconds(name string) time.Duration { return milliseconds(b.Int(name)) }

// ReplicationFactor returns default.replication.factor for a cluster with the given number of
// brokers. auto reports whether the factor was derived from that number rather than configured.
func (b *Broker) ReplicationFactor(brokers int) (factor int, auto bool) {
	if n := b.Int("default.replication.factor"); n > 0 {
		return int(n), false
	}
	return AutoReplication(brokers), true
}

// AutoReplication resolves a replication factor of auto: the number of brokers, clamped to 1..3.
func AutoReplication(brokers int) int { return max(min(brokers, 3), 1) }

// autoMinISR resolves min.insync.replicas=auto. With three or more replicas it returns 2, so that a
// write survives the loss of a replica. With fewer it returns 1, so that a topic with two replicas
// stays writable when a replica is lost.
func autoMinISR(replicas int) int {
	if replicas >= 3 {
		return 2
	}
	return 1
}

// InternalTopic returns the partition count, replication factor and overrides for creating one of
// Kafka's internal topics. kind is the prefix of its settings: "offsets.topic" or
// "transaction.state.log".
func (b *Broker) InternalTopic(kind string, brokers int) (partitions, replicas int, auto bool, overrides map[string]string) {
	partitions = int(b.Int(kind + ".num.partitions"))
	replicas = int(b.Int(kind + ".replication.factor"))
	if auto = replicas == 0; auto {
		replicas = AutoReplication(brokers)
	}
	// Kafka would refuse to create the topic until there are enough brokers. cairn creates it and
	// adds replicas as brokers join.
	if most := max(brokers, 1); replicas > most {
		replicas, auto = most, true
	}
	overrides = map[string]string{
		"cleanup.policy":   "compact",
		"compression.type": "producer",
		"segment.bytes":    strconv.FormatInt(b.Int(kind+".segment.bytes"), 10),
	}
	minimum := b.Int("min.insync.replicas")
	if kind == "transaction.state.log" {
		overrides["unclean.leader.election.enable"] = "false"
		if minimum = b.Int("transaction.state.log.min.isr"); minimum > 0 {
			overrides["min.insync.replicas"] = strconv.FormatInt(minimum, 10)
		}
	}
	// Older releases would reject every write to a topic with fewer replicas than the minimum.
	if minimum > int64(replicas) {
		overrides["min.insync.replicas"] = Auto
	}
	return partitions, replicas, auto, overrides
}
