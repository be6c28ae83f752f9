package kafkaimport

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/remotekafka"
	"cairn/engine/servicekit/settings"
	"cairn/engine/servicekit/traffic"
	"cairn/platform/clock"
)

const requestTimeout = 10 * time.Second

var (
	// aliases maps the options of Java's login modules, and librdkafka's properties, to an uplink's settings.
	aliases = map[string]string{
		"username": "sasl.username", "password": "sasl.password", "scope": "sasl.oauthbearer.scope",
		"clientId": "sasl.oauthbearer.client.credentials.client.id", "clientSecret": "sasl.oauthbearer.client.credentials.client.secret",
		"sasl.mechanisms": "sasl.mechanism", "ssl.ca.location": "ssl.truststore.location",
	}
	jaasOption = regexp.MustCompile(`(\w+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|([^\s;]+))`)
	jaasEscape = regexp.MustCompile(`\\(.)`)
)

// loginSettings returns the properties that concern the connection, under an uplink's names.
func loginSettings(properties map[string]string) map[string]string {
	values, known := map[string]string{}, remotekafka.Settings()
	set := func(name, value string) {
		if name = cmp.Or(aliases[name], name); settings.Find(known, name) != nil && value != "" {
			values[name] = value
		}
	}
	for name, value := range properties {
		switch value = strings.TrimSpace(value); name {
		case "security.protocol":
			value = strings.ToUpper(value)
		case "ssl.endpoint.identification.algorithm":
			value = cmp.Or(strings.ToLower(value), "none")
		}
		set(name, value)
	}
	for _, m := range jaasOption.FindAllStringSubmatch(properties["sasl.jaas.config"], -1) {
		set(m[1], jaasEscape.ReplaceAllString(m[2]+m[3]+m[4], "$1"))
	}
	return values
}

// connect returns a client, and whether it authenticates.
func connect(source Config) (_ *kgo.Client, logsIn bool, _ error) {
	schema := settings.Schema{
		Name: "Kafka client", Settings: append(remotekafka.Settings(), settings.Setting{Name: "bootstrap.servers", Kind: settings.List}),
		Validate: func(c settings.Config) error { return remotekafka.Validate(c, true) },
	}
	values := loginSettings(source.Properties)
	values["bootstrap.servers"] = source.Bootstrap
	parsed, err := schema.Parse(values, true)
	var cfg kafkaclient.Config
	if err == nil {
		// An import runs in a command, which has no node.
		remote := outbound.Remote{Config: parsed, Clock: clock.System(), Log: slog.New(slog.DiscardHandler), Dial: new(net.Dialer).DialContext}
		err = remotekafka.Configure(remote, &traffic.Meter{Bytes: new(atomic.Int64), Connections: new(atomic.Int64)}, &cfg)
	}
	if err != nil {
		return nil, false, fmt.Errorf("the settings for Kafka: %w", err)
	}
	options := []kgo.Opt{
		kgo.SeedBrokers(cfg.Seeds...), kgo.ClientID("cairn-import"), kgo.RetryTimeout(requestTimeout), kgo.MetadataMinAge(10 * time.Millisecond),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, &cfg, address) }),
	}
	if cfg.SASL != nil {
		options = append(options, kgo.SASL(cfg.SASL))
	}
	client, err := kgo.NewClient(options...)
	return client, cfg.SASL != nil || parsed.Has("ssl.keystore.location") || parsed.Has("ssl.keystore.key"), err
}

func dial(ctx context.Context, cfg *kafkaclient.Config, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	raw, err := cfg.Dial(ctx, address)
	if err != nil || cfg.Secure == nil {
		return raw, err
	}
	secured, err := cfg.Secure(ctx, raw, address)
	if err != nil {
		_ = raw.Close()
	}
	return secured, err
}
