package mqttconnect

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/sink"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

// An MQTT sink has skipped records that an MQTT source wrote, to prevent a loop. `relay=true` sends
// them. Grade: note.
const codeLoopSkipped task.Code = "mqtt-loop-skipped"

// An MQTT sink has published records without headers that MQTT 5 cannot carry, such as binary ones.
// Encode those headers as text, or remove them. Grade: bad.
const codeHeadersOmitted task.Code = "mqtt-headers-omitted"

var errLoop = errors.New("the record came from an mqtt-source")

// sinkRules decide which records a sink publishes, and to which MQTT topics.
type sinkRules struct {
	settings settings.Config
	id       string // the value of sinkHeader
	origins  origins
	skipped  atomic.Int64
}

func newSinkRules(env *task.Env) *sinkRules {
	return &sinkRules{settings: env.Config, id: sinkID(env), origins: origins{env: env, own: brokerOf(env.Config)}}
}

func sinkID(env *task.Env) string { return env.Origin + "/" + env.Name }

// circulates reports whether a record could circulate, or would return to where it was published.
func (s *sinkRules) circulates(b *sink.Batch, r *records.Record) bool {
	if loops(r, b.Topic, s.id, s.settings.Bool(relaySetting)) {
		return true
	}
	if r.LastHeader(sinkHeader) == nil {
		return false
	}
	topic, err := topicOf(s.settings.String(templateSetting), b.Topic, r)
	return err == nil && loops(r, b.Topic, s.origins.mark(s.origins.own, topic), true)
}

// messageOf returns a record's message, given the result of encode.
func (s *sinkRules) messageOf(b *sink.Batch, r *records.Record, topic string, properties bool) *mqttclient.Message {
	m := &mqttclient.Message{Topic: topic, Payload: r.Value, QoS: qosOf(s.settings), Retain: s.settings.Bool(retainSetting)}
	if properties {
		m.Properties = s.origins.properties(b.Topic, r)
		addProperties(m, r, b.Topic, s.id)
	}
	return m
}

// countOmittedHeaders raises an incident if the properties of a delivered record lack a header.
func countOmittedHeaders(env *task.Env, b *sink.Batch, r *records.Record) {
	omitted := func(h records.Header) bool { return !strings.HasPrefix(h.Key, "cairn.") && !fitsProperty(h) }
	if slices.ContainsFunc(r.Headers, omitted) {
		env.Incident(task.Incident{Code: codeHeadersOmitted, Effect: task.Altered, Records: 1,
			Text: "records of topic " + b.Topic + " were published without the headers that are not valid MQTT properties; encode those headers as text, or remove them"})
	}
}

// skips reports whether a record could circulate, and then counts it as filtered.
func (s *sinkRules) skips(b *sink.Batch, r *records.Record) bool {
	if !s.circulates(b, r) {
		return false
	}
	s.skipped.Add(1)
	b.Filtered(r)
	return true
}

// encode returns a record's MQTT topic.
func (s *sinkRules) encode(b *sink.Batch, r *records.Record) ([]byte, error) {
	c := s.settings
	if s.circulates(b, r) {
		return nil, errLoop
	}
	topic, err := topicOf(c.String(templateSetting), b.Topic, r)
	if err = cmp.Or(checkSize(c, r.Value), err); err != nil {
		return nil, fmt.Errorf("the record cannot become an MQTT message: %w", err)
	}
	return []byte(topic), nil
}

func checkSize(c settings.Config, value []byte) error {
	if size := int64(len(value)); c.Has(bytesSetting) && size > c.Int(bytesSetting) {
		return fmt.Errorf("the value has %d bytes, and %s is %d", size, bytesSetting, c.Int(bytesSetting))
	}
	return nil
}

// annotate adds the skipped records to a report.
func (s *sinkRules) annotate(report task.Report, details map[string]any) (task.Report, map[string]any) {
	skipped := s.skipped.Load()
	if details["skipped_records"] = skipped; skipped > 0 && !s.settings.Bool(relaySetting) {
		report.Findings = append(report.Findings, task.Finding{Code: codeLoopSkipped, Text: "records that came from an mqtt-source were skipped to prevent a loop; set relay=true to send them"})
	}
	return report, details
}
