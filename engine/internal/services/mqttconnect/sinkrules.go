package mqttconnect

import (
	"errors"
	"fmt"
	"sync/atomic"

	"cairn/engine/internal/servicekit/records"
	"cairn/engine/internal/servicekit/settings"
	"cairn/engine/internal/services/connect/sink"
	"cairn/engine/internal/services/connect/task"
)

// An MQTT sink has skipped records that an MQTT source wrote, to prevent a loop. `relay=true` sends
// them.
const codeLoopSkipped task.Code = "mqtt-loop-skipped"

var errLoop = errors.New("the record came from an mqtt-source")

// sinkRules decide which records a sink publishes, and to which MQTT topics.
type sinkRules struct {
	settings settings.Config
	id       string // the value of sinkHeader
	skipped  atomic.Int64
}

func newSinkRules(env *task.Env) *sinkRules {
	return &sinkRules{settings: env.Config, id: env.Origin + "/" + env.Name}
}

// skips reports whether a record could circulate, and then counts it as filtered.
func (s *sinkRules) skips(b *sink.Batch, r *records.Record) bool {
	if !loops(r, b.Topic, s.id, s.settings.Bool(relaySetting)) {
		return false
	}
	s.skipped.Add(1)
	b.Filtered(r)
	return true
}

// encode returns a record's MQTT topic.
func (s *sinkRules) encode(b *sink.Batch, r *records.Record) ([]byte, error) {
	c := s.settings
	if loops(r, b.Topic, s.id, c.Bool(relaySetting)) {
		return nil, errLoop
	}
	topic, err := topicOf(c.String(templateSetting), b.Topic, r)
	if size := int64(len(r.Value)); c.Has(bytesSetting) && size > c.Int(bytesSetting) {
		err = fmt.Errorf("the value has %d bytes, and %s is %d", size, bytesSetting, c.Int(bytesSetting))
	}
	if err != nil {
		return nil, fmt.Errorf("the record cannot become an MQTT message: %w", err)
	}
	return []byte(topic), nil
}

// annotate adds the skipped records to a report.
func (s *sinkRules) annotate(report task.Report, details map[string]any) (task.Report, map[string]any) {
	skipped := s.skipped.Load()
	if details["skipped_records"] = skipped; skipped > 0 && !s.settings.Bool(relaySetting) {
		report.Findings = append(report.Findings, task.Finding{Code: codeLoopSkipped, Text: "records that came from an mqtt-source were skipped to prevent a loop; set relay=true to send them"})
	}
	return report, details
}
