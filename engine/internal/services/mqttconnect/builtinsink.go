package mqttconnect

import (
	"context"
	"errors"
	"fmt"

	"cairn/engine/internal/servicekit/records"
	"cairn/engine/internal/services/connect/sink"
	"cairn/engine/internal/services/connect/task"
	"cairn/engine/internal/services/mqtt/packet"
	"cairn/engine/internal/services/mqtt/server"
	"cairn/engine/internal/services/mqttconnect/mqttclient"
)

// builtinSink is a running mqtt-sink of the built-in server. Unlike a remote broker, that server's
// rules are known beforehand, so the sink needs no probes.
type builtinSink struct {
	obstacle
	*sinkRules
	server *server.Server
}

func (b Builtin) runSink(ctx context.Context, env *task.Env) error {
	s := &builtinSink{obstacle: obstacle{env: env}, sinkRules: newSinkRules(env), server: b.Server}
	return sink.Run(ctx, env, sink.Target{
		RecordsMax: int(env.Config.Int(inFlightSetting)), BytesMax: env.MemoryBytes / 4, Deliver: s.deliver,
		Report: func() (task.Report, map[string]any) { return s.annotate(s.report()) },
	})
}

// deliver implements sink.Target.
func (s *builtinSink) deliver(ctx context.Context, batches []*sink.Batch) (int, error) {
	for done, b := range batches {
		var origins []*records.Record
		var messages []server.Message
		for i := range b.Records {
			r := &b.Records[i]
			if s.skips(b, r) {
				continue
			}
			if m, err := s.messageOf(b, r); err == nil {
				origins, messages = append(origins, r), append(messages, m)
			} else if err := b.DeadLetter(ctx, s.env, r, err); err != nil {
				return done, err
			}
		}
		if err := s.publish(ctx, b, origins, messages); err != nil {
			return done, err
		}
	}
	return len(batches), nil
}

func (s *builtinSink) messageOf(b *sink.Batch, r *records.Record) (server.Message, error) {
	topic, err := s.encode(b, r)
	if err != nil {
		return server.Message{}, err
	}
	var described mqttclient.Message
	addProperties(&described, r, b.Topic, s.id)
	p := packet.Metadata{ContentType: described.ContentType, ResponseTopic: described.ResponseTopic, CorrelationData: described.CorrelationData}
	for _, u := range described.Properties {
		p.User = append(p.User, packet.UserProperty{Key: u.Name, Value: u.Value})
	}
	m := server.Message{Topic: string(topic), Payload: r.Value, QoS: qosOf(s.settings), Retain: s.settings.Bool(retainSetting)}
	if m.Properties, err = p.Encode(); err != nil {
		return m, fmt.Errorf("the record's headers cannot become MQTT properties: %w", err)
	}
	return m, server.CheckMessage(&m)
}

// publish sends the messages of some records together. After a failure it sends them one at a time,
// so that further retries repeat no others.
func (s *builtinSink) publish(ctx context.Context, b *sink.Batch, origins []*records.Record, messages []server.Message) error {
	together := len(messages) > 1 && s.attempt(ctx, messages) == nil
	for i, r := range origins {
		if !together {
			if err := s.retry(ctx, func() error { return s.attempt(ctx, messages[i:i+1]) }); err != nil {
				return err
			}
		}
		b.Delivered(s.env, r)
	}
	return nil
}

// attempt publishes once, and counts the messages that a failure may have published anyway.
func (s *builtinSink) attempt(ctx context.Context, messages []server.Message) error {
	if !s.server.Serving() { // an outage must not count a repeat for each retry
		if _, err := s.server.Status(ctx); err != nil {
			return err
		}
	}
	err := s.server.Publish(ctx, server.Identity{Owner: true, ClientID: s.id}, messages...)
	uncertain := len(messages)
	if errors.Is(err, server.ErrQuota) {
		uncertain-- // the refused one
	}
	if err != nil && uncertain > 0 {
		s.env.Incident(task.Incident{Code: task.CodeDeliveryRepeated, Effect: task.Repeated, Records: int64(uncertain),
			Text: fmt.Sprintf("%s did not acknowledge them, so they were published again: %v", builtinName, err)})
	}
	return err
}
