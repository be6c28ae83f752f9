package mqtt

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"cairn/engine/internal/services/connect/mqtt/mqttclient"
	"cairn/engine/internal/services/connect/sink"
	"cairn/engine/internal/services/connect/task"
	"cairn/engine/internal/services/records"
	"cairn/engine/limits"
)

const (
	templateSetting = "mqtt.topic"
	retainSetting   = "mqtt.retain"
	relaySetting    = "relay"
	inFlightSetting = "max.in.flight"
	bytesSetting    = "max.message.bytes"
)

// Sink returns the connector type mqtt-sink.
func Sink() *task.Type {
	return sink.Define(&task.Type{
		Name: "mqtt-sink", Doc: "Publishes the records of topics to an MQTT broker.",
		Settings: slices.Concat([]task.Setting{
			{Name: templateSetting, Default: "{topic}", Check: checkTemplate, Doc: "The MQTT topic. It may contain {topic}, {partition}, {key} and {header.NAME}."},
			{Name: retainSetting, Kind: task.Bool, Default: "false", Doc: "Whether the broker retains the last message of each MQTT topic."},
			{Name: relaySetting, Kind: task.Bool, Default: "false", Doc: "Whether to send the records that an mqtt-source has written. With MQTT 3.1.1, that can cause a loop."},
			{Name: inFlightSetting, Kind: task.Int, Default: "100", Min: 1, Max: limits.MQTTInFlightMax, Doc: "The maximum number of unacknowledged messages."},
			{Name: bytesSetting, Kind: task.Bytes, Min: 1, Doc: "The size above which a value becomes a dead letter. An MQTT 5 broker announces its own limit."},
		}, brokerSettings(), task.ClientTLSSettings()),
		Validate: validateBroker, Test: testSink, Run: runSink,
	})
}

func testSink(ctx context.Context, env *task.Env) []task.Check {
	return append([]task.Check{sink.CheckTopics(ctx, env)}, test(ctx, env, func(*broker, *mqttclient.Client) []task.Check { return nil })...)
}

// publisher is a running mqtt-sink. Package sink's goroutine hands jobs to the connection's goroutine.
type publisher struct {
	*broker
	id      string // the value of sinkHeader
	jobs    chan *job
	current *job // the connection's goroutine owns it; it outlives a connection
	skipped atomic.Int64
}

// job is the records of one call of deliver.
type job struct {
	entries []entry
	next    atomic.Int64 // the first entry that is not complete
	done    chan struct{}
}

type entry struct {
	batch  *sink.Batch
	record *records.Record
}

func runSink(ctx context.Context, env *task.Env) error {
	b, err := newBroker(env)
	if err != nil {
		return err
	}
	p := &publisher{broker: b, id: env.ClusterID + "/" + env.Name, jobs: make(chan *job)}
	ctx, cancel := context.WithCancel(ctx)
	var group sync.WaitGroup
	defer group.Wait()
	defer cancel()
	env.Go(&group, func() { b.stayConnected(ctx, p.serve) })
	return sink.Run(ctx, env, sink.Target{RecordsMax: limits.MQTTInFlightMax, BytesMax: env.MemoryBytes / 4, Deliver: p.deliver, Report: p.report})
}

func (p *publisher) report() (task.Report, map[string]any) {
	report, details := p.Report()
	skipped := p.skipped.Load()
	details["client_id"], details["skipped_records"] = p.config.ClientID, skipped
	if skipped > 0 && !p.env.Config.Bool(relaySetting) {
		report.Findings = append(report.Findings, task.Finding{Text: "records that came from an mqtt-source were skipped to prevent a loop; set relay=true to send them"})
	}
	return report, details
}

// deliver implements sink.Target.
func (p *publisher) deliver(ctx context.Context, batches []*sink.Batch) (int, error) {
	j := &job{done: make(chan struct{})}
	for _, b := range batches {
		for i := range b.Records {
			if loops(&b.Records[i], b.Topic, p.id, p.env.Config.Bool(relaySetting)) {
				p.skipped.Add(1)
				b.Filtered(&b.Records[i])
			} else {
				j.entries = append(j.entries, entry{b, &b.Records[i]})
			}
		}
	}
	if len(j.entries) == 0 {
		return len(batches), nil
	}
	select {
	case p.jobs <- j:
		select {
		case <-j.done:
		case <-ctx.Done():
		}
	case <-ctx.Done():
	}
	if next := int(j.next.Load()); next < len(j.entries) {
		return slices.Index(batches, j.entries[next].batch), ctx.Err()
	}
	return len(batches), nil
}

// serve publishes jobs on one connection.
func (p *publisher) serve(ctx context.Context, client *mqttclient.Client, version mqttclient.Version) error {
	// After a failure, one message goes first. If the broker refuses it again, the messages after it
	// are not repeated on every retry.
	window := 1
	if p.current == nil {
		window = int(p.env.Config.Int(inFlightSetting))
		p.Succeeded()
	}
	for {
		if p.current == nil {
			select {
			case p.current = <-p.jobs:
			case <-client.Done():
				return client.Err()
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		if err := p.publish(ctx, client, version, &window); err != nil {
			return err
		}
		close(p.current.done)
		p.current = nil
	}
}

// publish sends the rest of the current job, and completes its entries in order.
func (p *publisher) publish(ctx context.Context, client *mqttclient.Client, version mqttclient.Version, window *int) error {
	j, windowMax := p.current, int(p.env.Config.Int(inFlightSetting))
	var receipts []mqttclient.Receipt // of the entries from j.next on
	for next := int(j.next.Load()); next < len(j.entries); next = int(j.next.Add(1)) {
		for len(receipts) < *window && next+len(receipts) < len(j.entries) {
			receipt, err := p.send(ctx, client, version, j.entries[next+len(receipts)])
			if err != nil && !errors.Is(err, errUnsendable) && !errors.Is(err, mqttclient.ErrRejected) {
				return err
			}
			if err != nil {
				receipt = func(context.Context) error { return err }
			}
			receipts = append(receipts, receipt)
		}
		e := j.entries[next]
		switch err := receipts[0](ctx); {
		case err == nil:
			e.batch.Delivered(p.env, e.record)
		case !errors.Is(err, errUnsendable) && !errors.Is(err, mqttclient.ErrRejected):
			return err
		default:
			if err := e.batch.DeadLetter(ctx, p.env, e.record, err); err != nil {
				return err
			}
		}
		p.Succeeded()
		receipts, *window = receipts[1:], windowMax
	}
	return nil
}

var errUnsendable = errors.New("the record cannot become an MQTT message")

func (p *publisher) send(ctx context.Context, client *mqttclient.Client, version mqttclient.Version, e entry) (mqttclient.Receipt, error) {
	c := p.env.Config
	topic, err := topicOf(c.String(templateSetting), e.batch.Topic, e.record)
	if size := int64(len(e.record.Value)); c.Has(bytesSetting) && size > c.Int(bytesSetting) {
		err = fmt.Errorf("the value has %d bytes, and %s is %d", size, bytesSetting, c.Int(bytesSetting))
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errUnsendable, err)
	}
	m := &mqttclient.Message{Topic: topic, Payload: e.record.Value, QoS: p.qos, Retain: c.Bool(retainSetting)}
	if version == mqttclient.V5 {
		addProperties(m, e.record, e.batch.Topic, p.id)
	}
	return client.Publish(ctx, m)
}
