package mqttconnect

import (
	"context"
	"slices"
	"sync"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/dispatch"
	"cairn/engine/services/connect/sink"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

const (
	templateSetting = "mqtt.topic"
	retainSetting   = "mqtt.retain"
	relaySetting    = "relay"
	inFlightSetting = "max.in.flight"
	bytesSetting    = "max.message.bytes"
)

// Sink returns the connector type mqtt-sink.
func Sink(b Builtin) *task.Type {
	return sink.Define(b.extend(&task.Type{
		Name: sinkType, Doc: "Publishes the records of topics to an MQTT broker.",
		Settings: slices.Concat([]settings.Setting{
			{Name: templateSetting, Default: "{topic}", Check: checkTemplate, Doc: "The MQTT topic. It may contain {topic}, {partition}, {key} and {header.NAME}."},
			{Name: retainSetting, Kind: settings.Bool, Default: "false", Doc: "Whether the broker retains the last message of each MQTT topic."},
			{Name: relaySetting, Kind: settings.Bool, Default: "false", Doc: "Whether to send the records that an mqtt-source has written. With MQTT 3.1.1, that can cause a loop."},
		}, sendSettings(), brokerSettings(), outbound.ClientTLSSettings()),
		Validate: validateBroker, Test: b.testSink, Run: runSink,
	}, b.runSink, templateSetting, retainSetting, relaySetting, inFlightSetting, bytesSetting, qosSetting))
}

// sendSettings are those of the types that use a publisher.
func sendSettings() []settings.Setting {
	return []settings.Setting{
		{Name: inFlightSetting, Kind: settings.Int, Default: "100", Min: 1, Max: limits.MQTTInFlightMax, Doc: "The maximum number of unacknowledged messages."},
		{Name: bytesSetting, Kind: settings.Bytes, Min: 1, Doc: "The size above which a value becomes a dead letter. An MQTT 5 broker announces its own limit."},
	}
}

// remoteSink is a running mqtt-sink of another broker.
type remoteSink struct {
	publisher
	rules *sinkRules
	mu    sync.Mutex // protects publisher; it is held while connecting, and for a whole delivery
}

func runSink(ctx context.Context, env *task.Env) error {
	b, err := newBroker(env)
	if err != nil {
		return err
	}
	p := &remoteSink{rules: newSinkRules(env)}
	p.publisher = publisher{broker: b, dial: b.connect, encode: p.rules.encode, compose: p.messageOf, window: 1}
	p.dispatcher = dispatch.New(env, b.Peer, dispatch.Link{
		Encode: p.encode, Send: p.sendAlone, Route: func(b *sink.Batch) string { return b.Topic }, LastWins: true,
		Delivered: p.delivered,
	})
	defer p.disconnect()
	ctx, cancel := context.WithCancel(ctx)
	var group sync.WaitGroup
	defer group.Wait()
	defer cancel()
	env.Go(&group, func() {
		for ctx.Err() == nil {
			if err := p.watch(ctx); err != nil {
				p.Failed(ctx, err, reconnectDelayMin)
			}
		}
	})
	return sink.Run(ctx, env, sink.Target{
		RecordsMax: limits.MQTTInFlightMax, BytesMax: env.MemoryBytes / 4, Deliver: p.deliver, Certain: p.dispatcher.Certain, Report: p.report,
	})
}

// watch connects between deliveries, so that an idle sink's status is true. It returns why the
// connection has ended, or nil if a delivery has dealt with that.
func (p *remoteSink) watch(ctx context.Context) error {
	p.mu.Lock()
	err := p.reconnect(ctx)
	client := p.client
	if p.mu.Unlock(); err != nil {
		return err
	}
	p.Succeeded()
	select {
	case <-ctx.Done():
	case <-client.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.client != client {
		return nil
	}
	return client.Err()
}

func (p *remoteSink) report() (task.Report, map[string]any) {
	report, details := p.Report()
	details["client_id"] = p.config.ClientID
	return p.rules.annotate(report, details)
}

// deliver implements sink.Target.
func (p *remoteSink) deliver(ctx context.Context, batches []*sink.Batch) (int, error) {
	var items []dispatch.Item
	for _, b := range batches {
		for i := range b.Records {
			if r := &b.Records[i]; !p.rules.skips(b, r) {
				items = append(items, dispatch.Item{Batch: b, Record: r})
			}
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.dispatcher.Deliver(ctx, batches, func() (int, error) {
		done, err := p.publish(ctx, items)
		if err != nil {
			return slices.Index(batches, items[done].Batch), err
		}
		return len(batches), nil
	})
}

// delivered implements dispatch.Link. With MQTT 3.1.1, a sink publishes only values.
func (p *remoteSink) delivered(x dispatch.Item) {
	if p.client == nil || p.client.Version == mqttclient.V5 {
		countOmittedHeaders(p.env, x.Batch, x.Record)
	}
}

// messageOf implements publisher.compose.
func (p *remoteSink) messageOf(x dispatch.Item) *mqttclient.Message {
	return p.rules.messageOf(x.Batch, x.Record, string(x.Data), p.client.Version == mqttclient.V5)
}
