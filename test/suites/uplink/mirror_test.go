//go:build uplink

package uplink

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"testing"

	"cairn/test/harness"
	"cairn/test/nodes/process"
)

const (
	mirrorURL   = "http://127.0.0.1:19083/connectors"
	byteArrays  = "org.apache.kafka.connect.converters.ByteArrayConverter"
	workerSetup = "listeners=http://127.0.0.1:19083\nbootstrap.servers=" + lanAddress + "\nplugin.discovery=service_load\n" +
		"key.converter=" + byteArrays + "\nvalue.converter=" + byteArrays + "\ntask.shutdown.graceful.timeout.ms=500\n"
)

// mirrorMaker is MirrorMaker 2 in its cheapest form: its source connector alone in a standalone
// worker, which keeps offsets in a file. Nothing but records crosses the link.
type mirrorMaker struct {
	t       testing.TB
	source  string
	process *process.Process
}

func startMirrorMaker(t testing.TB, source string) *mirrorMaker {
	m, dir := &mirrorMaker{t: t, source: source}, t.TempDir()
	properties := harness.File(t, "worker.properties", workerSetup+"offset.storage.file.filename="+dir+"/offsets\n")
	m.process = harness.Spawn(t, "java", "-Xms512m", "-Xmx512m", "-XX:+UseSerialGC", "-XX:-UsePerfData",
		"-cp", mirrorJars+"/libs/*", "org.apache.kafka.connect.cli.ConnectStandalone", properties)
	return m
}

// create starts to copy a topic to NAME.TOPIC, with a task and a connection for each partition, large
// zstd batches, and socket buffers that the kernel sizes. inFlight is the number of unacknowledged
// requests of each task; Kafka Connect's default is 1.
func (m *mirrorMaker) create(name, topic, inFlight string) {
	config := map[string]string{
		"connector.class": "org.apache.kafka.connect.mirror.MirrorSourceConnector", "topics": topic, "tasks.max": "4",
		"source.cluster.alias": name, "source.cluster.bootstrap.servers": m.source,
		"target.cluster.alias": "central", "target.cluster.bootstrap.servers": lanAddress, "replication.factor": "1",
		"emit.offset-syncs.enabled": "false", "sync.topic.acls.enabled": "false", "sync.topic.configs.enabled": "false",
		"source.consumer.max.poll.records": "5000", "source.consumer.receive.buffer.bytes": "-1",
	}
	producer := map[string]string{
		"bootstrap.servers": wanAddress, "compression.type": "zstd", "batch.size": "900000", "linger.ms": "100",
		"buffer.memory": "8388608", "send.buffer.bytes": "-1", "enable.idempotence": "true", "max.in.flight.requests.per.connection": inFlight,
	}
	for key, value := range producer {
		config["producer.override."+key] = value
	}
	body, err := json.Marshal(config)
	harness.Must(m.t, err)
	harness.Eventually(m.t, "MirrorMaker's connector", func() error { return m.request(http.MethodPut, name+"/config", body) })
}

func (m *mirrorMaker) remove(name string) { harness.Must(m.t, m.request(http.MethodDelete, name, nil)) }

func (m *mirrorMaker) request(method, path string, body []byte) error {
	if !m.process.Running() {
		m.t.Fatalf("MirrorMaker has ended: %v", m.process.Exit())
	}
	request, err := http.NewRequestWithContext(harness.Context(m.t), method, mirrorURL+"/"+path, bytes.NewReader(body))
	harness.Must(m.t, err)
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return harness.Expect(err == nil && response.StatusCode < 300, "%s %s: %s: %s", method, path, response.Status, text)
}
