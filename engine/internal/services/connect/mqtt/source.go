package mqtt

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/internal/services/connect/mqtt/mqttclient"
	"cairn/engine/internal/services/connect/task"
	"cairn/engine/limits"
)

const (
	filtersSetting    = "mqtt.topics"
	kafkaTopicSetting = "topic"
	expirySetting     = "mqtt.session.expiry"
)

// stopGrace is how long a stopping source waits for records to become durable, so that it can
// acknowledge their messages.
const stopGrace = 1500 * time.Millisecond

// Source returns the connector type mqtt-source.
func Source() *task.Type {
	return &task.Type{
		Name: "mqtt-source", Doc: "Subscribes to an MQTT broker, and writes each message to a topic.", Direction: task.Source, Placement: task.Once,
		Settings: slices.Concat([]task.Setting{
			{Name: filtersSetting, Kind: task.List, Required: true, Doc: "The MQTT topic filters, such as plant/+/temperature or sensors/#."},
			{Name: kafkaTopicSetting, Kind: task.Topic, Required: true, Doc: "The topic for the records. It is created if it does not exist."},
			{Name: expirySetting, Kind: task.Duration, Default: "7d", Min: int64(time.Second), Doc: "How long an MQTT 5 broker keeps messages while the connector is away."},
		}, brokerSettings(), task.ClientTLSSettings()),
		Validate: validateSource, Test: testSource, Run: runSource,
	}
}

func validateSource(c task.Config) error {
	errs := []error{validateBroker(c)}
	for _, filter := range c.List(filtersSetting) {
		if err := mqttclient.CheckFilter(filter); err != nil {
			errs = append(errs, task.Invalid(filtersSetting, "%v", err))
		}
	}
	return errors.Join(errs...)
}

func testSource(ctx context.Context, env *task.Env) []task.Check {
	return test(ctx, env, func(b *broker, client *mqttclient.Client) (checks []task.Check) {
		ctx, cancel := context.WithCancel(ctx)
		var group sync.WaitGroup
		defer group.Wait()
		defer cancel()
		env.Go(&group, func() { discard(ctx, client) })
		for _, filter := range env.Config.List(filtersSetting) {
			check := task.Check{Name: "subscribe to " + filter}
			// Joining a shared subscription would take messages from the running connector.
			if parts := strings.SplitN(filter, "/", 3); len(parts) == 3 && parts[0] == "$share" {
				filter = parts[2]
			}
			granted, err := client.Subscribe(ctx, filter, b.qos)
			if check.Err = err; err == nil && granted < b.qos {
				check.Note = "the broker grants only QoS 0, which can lose messages"
			}
			checks = append(checks, check)
		}
		return checks
	})
}

func discard(ctx context.Context, client *mqttclient.Client) {
	for {
		select {
		case d := <-client.Deliveries():
			client.Ack(d)
		case <-ctx.Done():
			return
		}
	}
}

// source is a running mqtt-source.
type source struct {
	*broker
	topic    string
	producer *task.Producer
	// writing outlives the task's context by stopGrace.
	writing       context.Context
	subscriptions subscriptions
}

func runSource(ctx context.Context, env *task.Env) error {
	b, err := newBroker(env)
	if err != nil {
		return err
	}
	s := &source{broker: b, topic: env.Config.String(kafkaTopicSetting), subscriptions: subscriptions{broker: b, running: ctx}}
	if s.producer, err = env.NewProducer(ctx, s.topic); err != nil {
		return err
	}
	b.config.SessionExpiry = env.Config.Duration(expirySetting)
	var cancel context.CancelFunc
	s.writing, cancel = context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	context.AfterFunc(ctx, func() { time.AfterFunc(stopGrace, cancel) })
	env.OnReport(func() task.Report {
		report, details := b.Report()
		details["client_id"] = b.config.ClientID
		report.Findings = append(report.Findings, s.subscriptions.findings()...)
		return report
	})
	b.stayConnected(ctx, s.receive)
	return ctx.Err()
}

// unacknowledged is a message whose record is on its way.
type unacknowledged struct {
	delivery *mqttclient.Delivery
	durable  chan error
}

// receive stores the messages of one connection. It returns when they are all complete, so that the
// next connection's messages cannot overtake them.
func (s *source) receive(ctx context.Context, client *mqttclient.Client, version mqttclient.Version) error {
	ctx, cancel := context.WithCancel(ctx)
	pending := make(chan unacknowledged, limits.MQTTInFlightMax)
	var group sync.WaitGroup
	defer group.Wait()
	defer close(pending)
	defer cancel()
	s.env.Go(&group, func() { s.subscriptions.maintain(ctx, client, version) })
	s.env.Go(&group, func() { s.acknowledge(client, pending) })
	for {
		select {
		case d := <-client.Deliveries():
			pending <- s.store(d) // the client's window leaves room
			continue
		case <-client.Done():
		case <-ctx.Done():
		}
		for range len(client.Deliveries()) { // the broker will send the others again
			if d := <-client.Deliveries(); d.QoS == 0 {
				pending <- s.store(d)
			}
		}
		return errors.Join(client.Err(), ctx.Err())
	}
}

func (s *source) store(d *mqttclient.Delivery) unacknowledged {
	u, record := unacknowledged{d, make(chan error, 1)}, recordOf(&d.Message, s.topic)
	if d.Fault == nil {
		s.producer.Produce(s.writing, record, func(err error) { u.durable <- err })
		return u
	}
	err := s.env.DeadLetter(s.writing, task.DeadLetter{Record: record, Reason: fmt.Errorf("invalid MQTT message: %w", d.Fault)})
	if u.durable <- err; err != nil {
		s.env.Fail(err)
	}
	return u
}

// acknowledge acknowledges messages in the order of their arrival. After a failure, which also ends the
// task, it acknowledges nothing more.
func (s *source) acknowledge(client *mqttclient.Client, pending <-chan unacknowledged) {
	for u := range pending {
		select {
		case err := <-u.durable:
			if err != nil {
				return
			}
			client.Ack(u.delivery)
		case <-s.writing.Done():
			return
		}
	}
}

// recordOf returns the record for a message. The connector's own headers come first, and a user
// property cannot imitate them.
func recordOf(m *mqttclient.Message, kafkaTopic string) *kgo.Record {
	r := &kgo.Record{Key: []byte(m.Topic), Value: m.Payload}
	if r.Value == nil {
		r.Value = []byte{} // null would be a tombstone
	}
	add := func(key, value string) {
		if value != "" {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: key, Value: []byte(value)})
		}
	}
	add(sourceHeader, kafkaTopic)
	if m.Retain {
		add(retainHeader, "true")
	}
	add(contentTypeHeader, m.ContentType)
	add(responseTopicHeader, m.ResponseTopic)
	add(correlationDataHeader, string(m.CorrelationData))
	for _, p := range m.Properties {
		if p.Name != sinkHeader && isReserved(p.Name) {
			p.Name = userPrefix + p.Name
		}
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: p.Name, Value: []byte(p.Value)})
	}
	return r
}

// userPrefix escapes the name of a user property that is reserved as a header.
const userPrefix = "mqtt.user."

func isReserved(name string) bool {
	return strings.HasPrefix(name, "mqtt.") || strings.HasPrefix(name, "cairn.")
}
