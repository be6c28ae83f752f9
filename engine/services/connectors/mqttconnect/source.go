package mqttconnect

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

const (
	filtersSetting    = "mqtt.topics"
	kafkaTopicSetting = "topic"
	expirySetting     = "mqtt.session.expiry"
	mergeSetting      = "mqtt.topics.merge"
	lingerSetting     = "linger.ms"
)

const (
	// An MQTT message was too large for both the connector's memory and the node's disk. Its dead
	// letter has only its beginning. Grade: bad.
	codeTruncated task.Code = "mqtt-message-truncated"
	// Equal MQTT messages arrived in a row for overlapping subscriptions without identifiers. They
	// may be copies of one message, and all were stored. Grade: bad.
	codeOverlapRepeated task.Code = "mqtt-overlap-repeated"
)

// stopGrace is how long a stopping source waits for records to become durable, so that it can
// acknowledge their messages.
const stopGrace = 1500 * time.Millisecond

// Source returns the connector type mqtt-source.
func Source(b Builtin) *task.Type {
	return b.extend(&task.Type{
		Name: sourceType, Doc: "Subscribes to an MQTT broker, and writes each message to a topic.", Direction: task.Source, Live: true, Placement: task.Once,
		Settings: slices.Concat([]settings.Setting{
			{Name: filtersSetting, Kind: settings.List, Required: true, Doc: "The MQTT topic filters, such as plant/+/temperature or sensors/#."},
			{Name: kafkaTopicSetting, Kind: settings.Topic, Required: true, Doc: "The topic for the records. It is created if it does not exist."},
			{Name: lingerSetting, Kind: settings.Duration, Default: "1000", Max: int64(time.Minute), Doc: "With the built-in MQTT server, how long messages are collected before the next write. A longer time saves writes to the disk."},
		}, sessionSettings(), brokerSettings(), outbound.ClientTLSSettings()),
		Validate: validateSource, Test: b.testSource, Run: b.runRemoteSource,
		Queued: b.queued(sourceFeed), Abandons: abandons(sourceFeed),
	}, b.runSource, filtersSetting, kafkaTopicSetting, lingerSetting)
}

// sessionSettings are those of the types that subscribe at another broker.
func sessionSettings() []settings.Setting {
	return []settings.Setting{
		{Name: expirySetting, Kind: settings.Duration, Default: "7d", Min: int64(time.Second), Doc: "How long an MQTT 5 broker keeps messages while the connector is disconnected."},
		{Name: mergeSetting, Default: mergeAuto, OneOf: []string{mergeAuto, "true", "false"}, Doc: "Whether filters that partly overlap are merged into one wider subscription, so that a broker without subscription identifiers sends each message once. " +
			"With auto, the connector stops merging if most messages match none of its filters."},
	}
}

func validateSource(c settings.Config) error {
	errs := []error{validateBroker(c)}
	for _, filter := range c.List(filtersSetting) {
		if err := mqttclient.CheckFilter(filter); err != nil {
			errs = append(errs, settings.Invalid(filtersSetting, "%v", err))
		} else if !c.Has(urlSetting) && unshared(filter) != filter {
			errs = append(errs, settings.Invalid(filtersSetting, "a source of %s cannot join the shared subscription %.100q", builtinName, filter))
		}
	}
	if c.Has(urlSetting) && c.Has(lingerSetting) {
		errs = append(errs, settings.Invalid(lingerSetting, "this setting applies only without %s", urlSetting))
	}
	return errors.Join(errs...)
}

// destination is where a source puts its messages.
type destination interface {
	// wants is called once for each message that is not a copy.
	wants(*mqttclient.Delivery) bool
	// put calls done once the message is durable, and counts it. If it returns an error instead,
	// the message becomes a dead letter.
	put(_ context.Context, _ *mqttclient.Delivery, done func(error)) error
}

// topicDestination is the destination of an mqtt-source.
type topicDestination struct {
	topic    string
	producer *task.Producer
}

func (topicDestination) wants(*mqttclient.Delivery) bool { return true }

func (t topicDestination) put(ctx context.Context, d *mqttclient.Delivery, done func(error)) error {
	t.producer.Produce(ctx, recordOf(&d.Message, t.topic), done)
	return nil
}

// source receives from another broker, for an mqtt-source or an mqtt-bridge.
type source struct {
	*broker
	destination destination
	// target names the destination. topic is the Kafka topic, if there is one.
	target, topic string
	dial          func(context.Context) (*mqttclient.Client, error)
	// prepare, if not nil, precedes a connection's subscriptions, and is told whether any are new.
	prepare func(_ context.Context, _ *mqttclient.Client, subscribes bool)
	// writing outlives the context of run by stopGrace.
	writing       context.Context
	subscriptions subscriptions

	// The goroutine of run owns the fields below.
	copies       copies
	handover     handover
	packetIDs    packetIDs
	overflowDue  <-chan time.Time // nil without an unreported gap
	surplus      int              // of unwanted messages over wanted ones
	resumed      time.Time        // when a connection last found its session
	redelivering bool             // a message that is marked as a duplicate may have been stored
	// inherited is handover.Stored until the broker sends a new message. recent is of this connection.
	inherited, recent fingerprints
}

func newSource(b *broker, to destination, target string) *source {
	return &source{broker: b, destination: to, target: target, dial: b.connect, subscriptions: subscriptions{
		broker: b, wanted: remoteFilters(b.env.Config), qosOf: subscriptionQoS(b.env), refused: map[string]bool{}, tooWide: make(chan struct{}, 1),
	}}
}

func runSource(ctx context.Context, env *task.Env) error {
	b, err := newBroker(env)
	if err != nil {
		return err
	}
	to := topicDestination{topic: env.Config.String(kafkaTopicSetting)}
	if to.producer, err = env.NewProducer(ctx, to.topic); err != nil {
		return err
	}
	b.config.SessionExpiry = env.Config.Duration(expirySetting)
	s := newSource(b, to, "topic "+to.topic)
	s.topic = to.topic
	env.OnReport(func() task.Report {
		report, _ := s.report()
		return report
	})
	return s.run(ctx)
}

func (s *source) report() (task.Report, map[string]any) {
	report, details := s.Report()
	details["client_id"] = s.config.ClientID
	report.Findings = append(report.Findings, s.subscriptions.findings()...)
	return report, details
}

// run receives on one connection after another, until the context ends.
func (s *source) run(ctx context.Context) error {
	writing, cancel := outlive(ctx, stopGrace)
	defer cancel()
	s.writing, s.subscriptions.writing = writing, writing
	if err := s.takeOver(); err != nil {
		return err
	}
	for {
		client, err := s.dial(ctx)
		if err == nil {
			acknowledged := s.receive(ctx, client)
			err = client.Err()
			if client.Close(); err == nil && acknowledged {
				s.redelivering = s.redelivering || !client.Confirmed()
				return errors.Join(ctx.Err(), s.handOver())
			}
			if err := s.interrupted(); err != nil {
				return err
			}
		}
		if !s.Failed(ctx, err, reconnectDelayMin) {
			return ctx.Err()
		}
	}
}

// unacknowledged is a message whose record is on its way.
type unacknowledged struct {
	delivery *mqttclient.Delivery
	durable  chan error
}

// receive stores the messages of one connection. It returns when they are all complete, so that the
// next connection's messages cannot overtake them, and reports whether it has acknowledged them.
func (s *source) receive(ctx context.Context, client *mqttclient.Client) (acknowledged bool) {
	ctx, cancel := context.WithCancel(ctx)
	pending, result := make(chan unacknowledged, limits.MQTTInFlightMax), make(chan bool, 1)
	var group sync.WaitGroup
	defer group.Wait()
	defer cancel()
	if s.copies.reconnect(); client.SessionPresent {
		s.resumed = time.Now()
	} else {
		s.inherited = nil
	}
	s.packetIDs = s.packetIDs.reconnected(client.SessionPresent)
	s.subscriptions.resume(client)
	s.env.Go(&group, func() {
		if s.prepare != nil {
			s.prepare(ctx, client, len(s.subscriptions.selection.Load().added) > 0)
		}
		s.subscriptions.maintain(ctx, client)
	})
	s.env.Go(&group, func() {
		defer close(result)
		result <- s.acknowledge(client, pending)
	})
	for ctx.Err() == nil && client.Err() == nil {
		select {
		case d := <-client.Deliveries():
			s.checkOverflow(client, d)
			pending <- s.store(d) // the client's window leaves room
		case <-s.overflowDue:
			s.reportOverflow()
		case <-client.Done():
		case <-ctx.Done():
		}
	}
	for range len(client.Deliveries()) { // the broker will send the others again
		d := <-client.Deliveries()
		s.checkOverflow(client, d)
		if d.QoS == 0 {
			pending <- s.store(d)
		} else {
			s.leftUnread(d)
		}
	}
	s.reportOverflow()
	close(pending)
	return <-result
}

func (s *source) store(d *mqttclient.Delivery) unacknowledged {
	u, disposition := unacknowledged{d, make(chan error, 1)}, s.copies.classify(s.subscriptions.selection.Load(), d)
	s.weigh(d)
	replay := time.Since(s.resumed) < replayTime && s.copies.mayBeReplay(s.subscriptions.selection.Load(), d)
	if disposition != skip && !s.destination.wants(d) {
		disposition = skip
	}
	if disposition == keep && replay {
		s.env.Incident(task.Incident{Code: task.CodeDeliveryRepeated, Effect: task.Repeated, Records: 1,
			Text: s.Name + " sent its retained messages again, because an incoming topic of the bridge was widened"})
	}
	if disposition == keepPossibleCopy {
		s.env.Incident(task.Incident{Code: codeOverlapRepeated, Effect: task.Repeated, Records: 1,
			Text: s.Name + " may have sent a copy for each matching filter; use MQTT 5, filters that do not overlap, or " + mergeSetting + "=true"})
	}
	err := s.arrived(d, disposition != skip)
	switch {
	case err != nil:
	case disposition == skip:
		s.env.Settle(task.Outcome{Inputs: 1, Filtered: 1})
	case d.Fault != nil:
		err = s.deadLetter(d, d.Fault)
	default:
		refusal := s.destination.put(s.writing, d, func(err error) { u.durable <- err })
		if refusal == nil {
			return u
		}
		err = s.deadLetter(d, refusal)
	}
	if u.durable <- err; err != nil {
		s.env.Fail(err)
	}
	return u
}

func (s *source) deadLetter(d *mqttclient.Delivery, reason error) error {
	letter := task.DeadLetter{Record: recordOf(&d.Message, s.topic), Reason: fmt.Errorf("invalid MQTT message: %w", reason)}
	letter.Large = (*task.LargeValue)(d.Oversized)
	if err := s.env.DeadLetter(s.writing, letter); err != nil {
		return err
	}
	if letter.Large != nil && letter.Large.Content == nil {
		s.env.Incident(task.Incident{Code: codeTruncated, Effect: task.Dropped, Records: 1,
			Text: fmt.Sprintf("a payload of %d bytes is too large for this node's disk, so its dead letter has only its beginning", letter.Large.Size)})
	}
	s.env.Settle(task.Outcome{Inputs: 1, DeadLettered: 1})
	return nil
}

// acknowledge acknowledges messages in the order of their arrival. After a failure, which also ends the
// task, it acknowledges nothing more.
func (s *source) acknowledge(client *mqttclient.Client, pending <-chan unacknowledged) (all bool) {
	for {
		var u unacknowledged
		var more bool
		select {
		case u, more = <-pending:
		case <-s.writing.Done():
			return false
		}
		if !more {
			return true
		}
		select {
		case err := <-u.durable:
			if err != nil {
				return false
			}
			client.Ack(u.delivery)
		case <-s.writing.Done():
			return false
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
