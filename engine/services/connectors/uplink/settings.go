package uplink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/catalog"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/servicekit/remotekafka"
	"cairn/engine/servicekit/settings"
	"cairn/engine/servicekit/traffic"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/uplink/translate"
	"cairn/engine/storage/hold"
)

// direction tells which cluster is the source.
type direction bool

const (
	up   direction = true // from this cluster to the remote one
	down direction = false
)

// Uplink returns the type that copies topics of this cluster to another Kafka cluster.
func Uplink() *task.Type {
	t := newType(up, "{site}.{topic}")
	t.Name, t.Direction, t.Holds = "uplink", task.Sink, selector
	t.Doc = "Copies topics to another Kafka cluster, in order and exactly once, over a link that may be slow or down."
	return t
}

// Downlink returns the type that copies topics of another Kafka cluster to this one.
func Downlink() *task.Type {
	t := newType(down, "{topic}")
	t.Name, t.Direction = "downlink", task.Source
	t.Doc = "Copies topics from another Kafka cluster, in order and exactly once. This cluster opens the connections."
	return t
}

func newType(d direction, template string) *task.Type {
	return &task.Type{
		Placement: task.Once, Settings: slices.Concat(copySettings(template), traffic.Settings(), remotekafka.Settings(), schemaSettings()),
		Validate: validate, Offsets: offsets, AlterOffsets: alterOffsets,
		Linger: func(c settings.Config) time.Duration { return lingersMax * c.Duration("linger.ms") },
		Test:   func(ctx context.Context, env *task.Env) []task.Check { return test(ctx, env, d) },
		Run:    func(ctx context.Context, env *task.Env) error { return run(ctx, env, d) },
	}
}

func copySettings(template string) []settings.Setting {
	return []settings.Setting{
		{Name: "bootstrap.servers", Kind: settings.List, Required: true, Destination: true, Doc: "Brokers of the remote cluster, as HOST:PORT. With `fleet`, the address, the login and the site are those of the table [fleet]."},
		{Name: "topics", Kind: settings.List, Required: true, Doc: "The topics to copy: names, or patterns with * and ?. A wildcard does not match a leading underscore."},
		{Name: "topics.exclude", Kind: settings.List, Doc: "Names or patterns of topics that are not copied."},
		{Name: "topics.priority", Kind: settings.List, Doc: "Names or patterns, most urgent first. A topic waits while a more urgent one has a backlog."},
		{Name: "site", Kind: settings.Topic, Doc: "The name of this site, for topic.template."},
		{Name: "topic.template", Default: template, Doc: "The name of the target topic. {site} and {topic} are replaced."},
		{Name: "start.from", Default: "earliest", OneOf: []string{"earliest", "latest"}, Doc: "Where to start in the topics that exist when the connector first runs."},
		{Name: "relay", Kind: settings.Bool, Default: "false", Doc: "Also copy records that another connector has delivered to the source cluster. Records that have already been in the target cluster are skipped, which prevents loops."},
		{Name: "create.topics", Kind: settings.Bool, Default: "true", Doc: "Create a missing target topic before sending its first record."},
		{Name: retentionCheckSetting, Kind: settings.Bool, Default: "true", Doc: "Whether an uplink holds records back that are older than the target topic's retention, if the target would delete them at once."},
		{Name: "linger.ms", Kind: settings.Duration, Default: "1000", Max: int64(time.Hour), Doc: "How long to gather records when there is no backlog. A longer time saves bytes on the link and writes to the disk. " +
			"If it is not set, `cairn.flash.life.years` adds up to 5 s for an uplink."},
		{Name: "max.connections", Kind: settings.Int, Default: "4", Min: 1, Max: 16, Doc: "The maximum number of concurrent produce requests."},
		{Name: "max.record.bytes", Kind: settings.Bytes, Default: "8MiB", Min: 1024, Max: 128 << 20, Doc: "A record that is larger when uncompressed becomes a dead letter."},
		{Name: "compression.type", Default: "auto", OneOf: []string{"auto", "zstd", "gzip", "none"}, Doc: "With auto, the first of zstd, gzip and none that the target accepts."},
		{Name: "enable.idempotence", Kind: settings.Bool, Default: "true", Doc: "With false, delivery is at least once. Use it only for a target that fails with idempotent producers."},
		{Name: "target.exclusive", Default: "auto", OneOf: []string{"auto", "true", "false"}, Doc: "Whether only this connector writes to the target topics. With auto, that is assumed if topic.template has {site}."},
		{Name: "remote.cluster.id", Doc: "The cluster ID that the remote cluster must have. The default is the ID that the connector saw when it first connected. Set it to accept another cluster."},
		{Name: "client.id", Default: "cairn-link", Check: checkClientID, Doc: "The client ID in the remote cluster, to which its quotas can refer."},
	}
}

func checkClientID(id string) error {
	if len(id) > 255 {
		return fmt.Errorf("it has %d bytes, and the limit is 255", len(id))
	}
	return nil
}

func validate(c settings.Config) error {
	connection := remotekafka.Validate(c, strings.HasPrefix(c.String(translate.URLSetting), "https:"))
	if remotekafka.UsesFleet(c) {
		connection = remotekafka.ValidateFleet(c)
	}
	errs := []error{validateTemplate(c), connection, validateSchemas(c)}
	for _, setting := range []string{"topics", "topics.exclude", "topics.priority"} {
		for _, pattern := range c.List(setting) {
			if err := checkPattern(pattern); err != nil {
				errs = append(errs, settings.Invalid(setting, "%v", err))
			}
		}
	}
	return errors.Join(errs...)
}

func validateTemplate(c settings.Config) error {
	if strings.Contains(c.String("topic.template"), "{site}") && !c.Has("site") && !remotekafka.UsesFleet(c) {
		return settings.Invalid("site", "this setting is required, because topic.template is %s", c.String("topic.template"))
	}
	names := append([]string{"topic"}, slices.DeleteFunc(c.List("topics"), func(name string) bool { return settings.CheckTopic(name) != nil })...)
	for _, name := range names {
		if err := settings.CheckTopic(targetName(c, name)); err != nil {
			return settings.Invalid("topic.template", "%v; the placeholders are {site} and {topic}", err)
		}
	}
	return nil
}

func targetName(c settings.Config, topic string) string {
	return strings.NewReplacer("{site}", cmp.Or(c.String("site"), "SITE"), "{topic}", topic).Replace(strings.TrimSpace(c.String("topic.template")))
}

func exclusive(c settings.Config) bool {
	if c.String("target.exclusive") != "auto" {
		return c.String("target.exclusive") == "true"
	}
	return strings.Contains(c.String("topic.template"), "{site}")
}

func isPattern(s string) bool { return strings.ContainsAny(s, "*?") }

func checkPattern(pattern string) error {
	if !isPattern(pattern) {
		return settings.CheckTopic(pattern)
	}
	if strings.HasPrefix(pattern, ".*") || settings.CheckTopic(strings.NewReplacer("*", "x", "?", "x").Replace(pattern)) != nil {
		return fmt.Errorf("%q is not a topic pattern: use a topic name with * for any characters and ? for one, not a regular expression", pattern)
	}
	return nil
}

// expression translates a valid pattern into a regular expression.
func expression(pattern string) string {
	rest := strings.NewReplacer(".", `\.`, "*", ".*", "?", ".").Replace(pattern[1:])
	switch pattern[0] {
	case '*':
		return "([^_].*)?" + rest
	case '?':
		return "[^_]" + rest
	}
	return "[" + pattern[:1] + "]" + rest
}

// selector returns the topics to copy. The dead letters are among them only if they are named.
func selector(c settings.Config) (s hold.Selector) {
	for _, pattern := range c.List("topics") {
		if isPattern(pattern) {
			s.Patterns = append(s.Patterns, expression(pattern))
		} else {
			s.Topics = append(s.Topics, pattern)
		}
	}
	for _, pattern := range c.List("topics.exclude") {
		s.Exclude = append(s.Exclude, expression(pattern))
	}
	if dead := c.String(task.DeadLettersSetting); !slices.Contains(s.Topics, dead) {
		s.Exclude = append(s.Exclude, expression(dead))
	}
	s.Exclude = append(s.Exclude, catalog.ReservedPrefix+".*")
	return s
}

// remoteClient returns a client of the other cluster. Its traffic counts in the task's meters.
func remoteClient(env *task.Env) (*kafkaclient.Client, error) {
	c := env.Config
	meter := &traffic.Meter{BytesPerSecond: c.Int(traffic.RateSetting), Bytes: &env.Meters.NetworkBytes, Connections: &env.Meters.Connections}
	return remotekafka.Client(env.Remote(), meter, kafkaclient.Config{
		ClientID: c.String("client.id"), PinCluster: true, ResponseBytesMax: limits.UplinkResponseBytesMax + int(c.Int("max.record.bytes")),
	})
}
