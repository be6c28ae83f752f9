//go:build devices

package devices

import (
	"net"
	"strings"
	"testing"

	"cairn/test/bench/mqttload"
	"cairn/test/harness"
	"cairn/test/tutorial"
)

func TestTutorial(t *testing.T) {
	address := harness.Address(t)
	_, port, _ := net.SplitHostPort(address)
	n := harness.StartCluster(t, harness.Config{Flags: []string{"--mqtt-listen", address}}).Any()
	reader := tutorial.Reader{Placeholders: []string{"1883", port, "127.0.0.1:9600", n.HTTP}, Shell: harness.Shell(t, "CAIRN_DATA="+n.Data())}
	harness.Must(t, reader.Follow(t.Context(), harness.Source(t, "docs/start/tutorial-mqtt.md")))

	harness.Eventually(t, "the plot", func() error {
		page := harness.Output(t, "", "chromium", "--headless", "--no-sandbox", "--disable-gpu", "--disable-background-networking", "--user-data-dir="+t.TempDir(),
			"--virtual-time-budget=5000", "--dump-dom", "http://"+n.HTTP+"/ui/#/topics/mqtt/plot?field=temperature&key=pumps/1/readings")
		return harness.Expect(strings.Contains(page, "6 values · min 61"), "the page is %s", page)
	})
}

func TestCommands(t *testing.T) {
	s := startSite(t, harness.Config{})
	harness.Must(t, s.dial(mqttload.Options{ID: "..", Persistent: true}).Subscribe("valves/#", 1))
	for _, step := range []struct{ in, line, out, errs string }{
		{line: "publish valves/7 open --retain"},
		{line: "publish blob --file - --retain --qos 2 --content-type image/png", in: "\xff\r\n"},
		{line: "retained", out: "blob \xff valves/7 open"},
		{line: "retained blob --json", out: `"payload_base64":"/w0K","qos":2,"retain":true`},
		{line: "subscribe valves/+ --count 1", out: "valves/7 open"},
		{line: "publish blob --file - --retain"},
		{line: "status", out: "Sessions 1, 1 connected Subscriptions 1 Retained 1"},
		{line: "clients --json", out: `"subscriptions":[{"filter":"valves/#","qos":1}]`},
		{line: "disconnect .."},
		{line: "clients", out: ".. - offline"},
		{line: "disconnect .. --delete-session"},
		{line: "disconnect ..", errs: "there is no MQTT client"},
		{line: "publish large --file -", in: strings.Repeat("x", 1_000_000)},
		{line: "publish large --file -", in: strings.Repeat("x", 1<<20), errs: "bytes"},
		{line: "publish large --file -", in: strings.Repeat("x", 2<<20), errs: "exceeds the limit"},
		{line: "publish a", errs: "either a payload or --file"},
		{line: "publish a/# b", errs: "wildcard"},
		{line: "publish a b --qos 3", errs: "must be 0, 1 or 2"},
		{line: "subscribe a/#/b", errs: "filter"},
	} {
		out, err := s.TryCLI(step.in, strings.Fields("mqtt "+step.line)...)
		if (err == nil) != (step.errs == "") || !strings.Contains(harness.Stderr(err), step.errs) || !strings.Contains(strings.Join(strings.Fields(out), " "), step.out) {
			t.Errorf("%s: got %q and %v, want %q and %q", step.line, out, err, step.out, step.errs)
		}
	}
	s.awaitRecorded(4)
}
