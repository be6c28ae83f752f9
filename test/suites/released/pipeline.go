package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/platform/loopback"
	"cairn/test/clients"
	"cairn/test/harness"
	"cairn/test/nodes/box"
	"cairn/test/nodes/process"
	"cairn/test/site/ledger"
)

const (
	// roundRecords is no multiple of windowRecords, so that each round leaves a window partly filled.
	roundRecords  = 33
	windowRecords = 10
	warmupWindows = 2
	mqttFilter    = "plant/#"
)

// windowSteps give "SUM ANOMALY" for each window of the numbers. The sums rise, so each is an anomaly
// after the warmup. A step that has lost its state would warm up again.
var windowSteps = fmt.Sprintf(`[
	{"type": "jq", "expr": "{n: ., at: (1700000000 + .)}"},
	{"type": "window", "size": "%ds", "time": "at", "fields": ["n"], "idle": "never"},
	{"type": "anomaly", "field": "n.sum", "margin": 0, "warmup": %d, "quiet": 0},
	{"type": "jq", "expr": "\"\\(.n.sum) \\(.anomaly)\"", "output": "text"}
]`, windowRecords, warmupWindows)

// pipeline is a site that passes the numbers from 0 through connectors and transforms.
type pipeline struct {
	*suite
	home          string
	nodes, center nodes
	mosquitto     process.Process
	webhook       *webhook
	sent          int
	mayRepeat     []string // the hops that promise only at least once in this case
}

// start runs the release until the first round has arrived everywhere.
func (p *pipeline) start(ctx context.Context, count int) (err error) {
	p.webhook = startWebhook()
	if p.nodes, err = box.Join("", p.home, count); err != nil {
		return err
	}
	for i, n := range p.nodes {
		n.AddFlags("--config", p.fileOf(i, "cairn.toml"))
	}
	if p.center, err = box.Join("", filepath.Join(p.home, "center"), 1); err != nil {
		return err
	}
	broker, err := loopback.Address()
	if err != nil {
		return err
	}
	return inOrder(
		func() error { return p.startMosquitto(broker) },
		func() error { return p.configure(true) },
		func() error { return p.center.Start(ctx, p.new) },
		func() error { return p.nodes.Start(ctx, p.old) },
		func() error { return p.create(ctx, broker) },
		func() error { return p.resume(ctx, p.old) },
		func() error { return p.round(ctx) },
	)
}

func (p *pipeline) close() {
	p.nodes.Kill()
	p.center.Kill()
	p.mosquitto.Kill()
	p.webhook.Close()
}

func (p *pipeline) startMosquitto(address string) error {
	host, port, _ := net.SplitHostPort(address) // the address is valid
	config := filepath.Join(p.home, "mosquitto.conf")
	text := fmt.Sprintf("listener %s %s\nallow_anonymous true\nlog_type subscribe\nuser root\n", port, host) // another user would lose Pdeathsig
	if err := os.WriteFile(config, []byte(text), 0o644); err != nil {
		return err
	}
	return p.mosquitto.Start(filepath.Join(p.home, "mosquitto.log"), nil, "mosquitto", "-c", config)
}

// fileOf returns the path of a file beside a node's data directory.
func (p *pipeline) fileOf(node int, name string) string {
	return filepath.Join(filepath.Dir(p.nodes[node].Data()), name)
}

// configure writes the cairn.toml of all nodes. They share a host name, so each needs a log file of
// its own: a node that found its lines in the topic would report that it has read them again.
func (p *pipeline) configure(fileSource bool) (err error) {
	for i := range p.nodes {
		var text []byte
		if fileSource {
			text = fmt.Appendf(nil, "[connector.app]\ntype = 'file'\ntopic = 'lines'\npaths = [%q]\n", p.fileOf(i, "app.log"))
		}
		err = errors.Join(err, os.WriteFile(p.fileOf(i, "cairn.toml"), text, 0o644))
	}
	return err
}

func (p *pipeline) create(ctx context.Context, broker string) error {
	err := withKafka(ctx, p.center.Kafka(), func(ctx context.Context, admin *kadm.Client, _ *kgo.Client) error {
		return createTopic(ctx, admin, "prices", 1, nil)
	})
	err = errors.Join(err, p.cli(ctx, p.old, "topic", "create", "numbers"))
	center := "bootstrap.servers=" + p.center[0].Kafka
	for name, settings := range map[string][]string{
		"cloud":   {"uplink", center, "topics=numbers", "site=shop7"},
		"prices":  {"downlink", center, "topics=prices"},
		"hook":    {"http-sink", "url=" + p.webhook.URL, "topics=numbers", "format=lines"},
		"valves":  {"mqtt-sink", "url=mqtt://" + broker, "topics=numbers", "mqtt.topic=plant/numbers"},
		"plant":   {"mqtt-source", "url=mqtt://" + broker, "topic=echo", "mqtt.topics=" + mqttFilter},
		"copy":    {"transform", "from=numbers", "to=copy", "jq=."},
		"windows": {"transform", "from=numbers", "to=windows", "steps=" + windowSteps},
	} {
		err = errors.Join(err, p.cli(ctx, p.old, append([]string{"connect", "create", name, "--paused", "--type"}, settings...)...))
	}
	return err
}

// resume starts the connectors, and waits until the MQTT broker has a subscription.
func (p *pipeline) resume(ctx context.Context, binary string) error {
	if err := p.cli(ctx, binary, "connect", "resume", "cloud", "prices", "hook", "valves", "plant", "copy", "windows"); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, harness.Timeout)
	defer cancel()
	return clients.Until(ctx, func() error {
		log, err := os.ReadFile(filepath.Join(p.home, "mosquitto.log"))
		if err == nil && !strings.Contains(string(log), mqttFilter) {
			err = errors.New("the MQTT source does not subscribe")
		}
		return err
	})
}

// cli runs a command through the first node's Unix socket.
func (p *pipeline) cli(ctx context.Context, binary string, args ...string) error {
	_, err := runOn(ctx, binary, p.home, p.nodes[0], args...)
	return err
}

// round sends further numbers, also at the center, and waits until all have arrived everywhere.
func (p *pipeline) round(ctx context.Context) error {
	if err := p.feed(ctx); err != nil {
		return err
	}
	prices, err := values(ctx, p.center, "prices")
	if err == nil {
		err = produceNumbers(ctx, p.center, "prices", len(prices), p.sent)
	}
	if err != nil {
		return err
	}
	return p.verify(ctx)
}

// feed adds further numbers to the site's topic and its log files.
func (p *pipeline) feed(ctx context.Context) error {
	from := p.sent
	p.sent += roundRecords
	for i := range p.nodes {
		log, err := os.OpenFile(p.fileOf(i, "app.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintln(log, strings.Join(ledger.IDs(numbers(from, p.sent)), "\n"))
		if err = errors.Join(err, log.Close()); err != nil {
			return err
		}
	}
	return produceNumbers(ctx, p.nodes, "numbers", from, p.sent)
}

// verify waits until the named hops, or all, have delivered each input once and in order.
func (p *pipeline) verify(ctx context.Context, only ...string) error {
	all := numbers(0, p.sent)
	var windows []ledger.Entry
	for i := range (p.sent - 1) / windowRecords {
		sum := i*windowRecords*windowRecords + windowRecords*(windowRecords-1)/2
		windows = append(windows, ledger.Entry{ID: fmt.Sprint(sum, i >= warmupWindows)})
	}
	ctx, cancel := context.WithTimeout(ctx, harness.Timeout)
	defer cancel()
	topic := func(at nodes, name string) func() ([]string, error) {
		return func() ([]string, error) { return values(ctx, at, name) }
	}
	for _, hop := range []struct {
		name string
		in   []ledger.Entry
		read func() ([]string, error)
	}{
		{"jq", all, topic(p.nodes, "copy")},
		{"window", windows, topic(p.nodes, "windows")},
		{"file", slices.Repeat(all, len(p.nodes)), topic(p.nodes, "lines")},
		{"mqtt", all, topic(p.nodes, "echo")},
		{"downlink", all, topic(p.nodes, "prices")},
		{"uplink", all, topic(p.center, "shop7.numbers")},
		{"http", all, p.webhook.received},
	} {
		if len(only) > 0 && !slices.Contains(only, hop.name) {
			continue
		}
		if err := clients.Until(ctx, func() error {
			out, err := hop.read()
			d := ledger.Hop{In: hop.in, Out: out}.Compare()
			if slices.Contains(p.mayRepeat, hop.name) {
				d.Surplus = nil
			}
			if faults := d.Describe(); err == nil && len(faults) > 0 {
				err = errors.New(strings.Join(faults, "; "))
			}
			return err
		}); err != nil {
			return fmt.Errorf("%s, after %d inputs: %w", hop.name, p.sent, err)
		}
	}
	return nil
}

func numbers(from, to int) (all []ledger.Entry) {
	for n := from; n < to; n++ {
		all = append(all, ledger.Entry{ID: fmt.Sprint(n)})
	}
	return all
}

func produceNumbers(ctx context.Context, at nodes, topic string, from, to int) error {
	var all []*kgo.Record
	for _, e := range numbers(from, to) {
		all = append(all, &kgo.Record{Topic: topic, Key: []byte("sensor"), Value: []byte(e.ID)})
	}
	return produce(ctx, at.Kafka(), kgo.NoCompression(), all)
}

// values returns the committed values of a topic.
func values(ctx context.Context, at nodes, topic string) (all []string, err error) {
	err = withKafka(ctx, at.Kafka(), func(ctx context.Context, _ *kadm.Client, client *kgo.Client) error {
		return clients.Until(ctx, func() error {
			records, err := harness.Records(ctx, client, topic)
			for _, r := range records {
				all = append(all, string(r.Value))
			}
			return err
		})
	})
	return all, err
}
