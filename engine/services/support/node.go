package support

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"runtime"
	"time"

	"cairn/engine/kafka/settings"
	"cairn/engine/servicekit/logtap"
	"cairn/engine/servicekit/service"
)

// nodeFiles returns the files that describe this node. An empty one is left out.
func (c *collector) nodeFiles() []service.SupportFile {
	return []service.SupportFile{
		{Name: "doctor.json", Read: c.doctor}, {Name: "node.json", Read: c.node}, {Name: "metrics.txt", Read: c.metrics},
		{Name: "cairn.log", Read: c.log}, {Name: "machine.log", Read: c.machineLog},
	}
}

func (c *collector) doctor(context.Context) ([]byte, error) {
	d := c.env.Diagnoses.Diagnose()
	return json.MarshalIndent(map[string]any{"findings": d.Findings, "cluster": d.Facts.Cluster}, "", "  ")
}

// node names each setting that it includes, so that a new secret in the configuration stays out.
func (c *collector) node(context.Context) ([]byte, error) {
	cfg := &c.cfg
	node := map[string]any{
		"version": cfg.Version, "platform": runtime.GOOS + "/" + runtime.GOARCH, "go": runtime.Version(), "cpus": runtime.NumCPU(),
		"cluster_id": c.env.KafkaClusterID(), "condition": c.env.Health.Condition(), "broker_settings": c.brokerSettings(),
		"settings": map[string]any{
			"data": cfg.Data, "memory": cfg.Limits.Memory, "mqtt-listen": cfg.MQTT.Listen, "mqtt-login": cfg.MQTT.Login,
			"floating-ip": cfg.FloatingIP, "schema-registry-listen": cfg.SchemaRegistry, "http-data": cfg.HTTPData,
			"anonymous": cfg.Anonymous,
		},
	}
	if c.env.Appliance != nil {
		node["machine"] = c.env.Appliance.Status()
	}
	return json.MarshalIndent(node, "", "  ")
}

// brokerSettings returns those that differ from their defaults. A secret's value is nil.
func (c *collector) brokerSettings() map[string]*string {
	values := map[string]*string{}
	if c.env.Broker != nil {
		for _, e := range c.env.Broker.Catalog().Settings.DescribeBroker(len(c.env.Members()), nil) {
			if e.Source != settings.SourceDefault {
				values[e.Name] = e.Value
			}
		}
	}
	return values
}

func (c *collector) metrics(ctx context.Context) ([]byte, error) {
	var s sampler
	c.env.Health.WriteMetrics(ctx, &s)
	return s.kept, nil
}

func (c *collector) log(context.Context) (text []byte, _ error) {
	if tap := logtap.Of(c.env.Observer.Log); tap != nil {
		for _, line := range tap.Lines() {
			text = fmt.Appendf(text, "time=%s %s\n", line.Time.UTC().Format(time.RFC3339), line.Text)
		}
	}
	return text, nil
}

func (c *collector) machineLog(context.Context) ([]byte, error) {
	if c.env.Appliance == nil {
		return nil, nil
	}
	return c.env.Appliance.Log()
}

// seriesMax keeps the metrics of thousands of partitions from displacing the others.
const seriesMax = 200

// sampler keeps the first seriesMax lines of each metric.
type sampler struct {
	kept, line []byte
	counts     map[string]int
}

// Write implements io.Writer.
func (s *sampler) Write(text []byte) (int, error) {
	if s.counts == nil {
		s.counts = map[string]int{}
	}
	for part := range bytes.Lines(text) {
		s.line = append(s.line, part...)
		if !bytes.HasSuffix(part, []byte("\n")) {
			break
		}
		name, _, _ := bytes.Cut(s.line, []byte("{"))
		s.counts[string(name)]++
		if count := s.counts[string(name)]; count <= seriesMax {
			s.kept = append(s.kept, s.line...)
		} else if count == seriesMax+1 {
			s.kept = fmt.Appendf(s.kept, "# further series of %s are omitted\n", name)
		}
		s.line = s.line[:0]
	}
	return len(text), nil
}
