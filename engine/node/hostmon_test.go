package node

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/control/doctor"
	"cairn/engine/control/hostmon"
	"cairn/platform/host"
	"cairn/platform/host/specimen"
	"cairn/platform/observe"
)

// One judgement reaches the log, the metrics, the doctor, and what the node does with less.
func TestAStrainedMachineIsSpared(t *testing.T) {
	t.Parallel()
	tree := specimen.Tree(t, "raspberry-pi-4-sd")
	is := func(file, text string) {
		t.Helper()
		if err := os.MkdirAll(filepath.Dir(filepath.Join(tree, file)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(tree, file), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	const (
		memory = "proc/meminfo"
		heat   = "sys/class/thermal/thermal_zone0/temp"
		stat   = "sys/block/mmcblk0/stat"
		enough = "MemTotal: 1000000 kB\nMemAvailable: 500000 kB\n"
	)
	is(memory, enough)
	is(stat, "0 0 0 0 0 0 1000 0 0 0 0")

	n := open(t, testConfig(t.TempDir()))
	defer closeNode(t, n)
	var log bytes.Buffer
	tight := false
	n.deps.Host, n.deps.Tight = host.Root(tree), func(is bool) { tight = is }
	n.deps.Observer = &observe.Observer{Log: slog.New(slog.NewTextHandler(&log, nil)), Metrics: n.deps.Observer.Metrics}
	n.host = hostmon.New(n.hostDeps()) // not started: the test polls
	if err := n.openReports(); err != nil {
		t.Fatal(err)
	}
	look := func(wantTight, wantCool bool) {
		t.Helper()
		n.host.Poll()
		if tight != wantTight || n.broker.Care().Cool.Load() != wantCool || n.broker.Care().Spare.Load() {
			t.Errorf("memory is tight: %v, want %v; compaction is slow: %v, want %v", tight, wantTight, n.broker.Care().Cool.Load(), wantCool)
		}
	}
	reported := func(text string) bool { return strings.Contains(log.String(), text) }
	metrics := func() string {
		var out strings.Builder
		n.host.WriteMetrics(&out)
		return out.String()
	}

	if look(false, false); reported("low memory") || reported("°C") {
		t.Errorf("of a healthy machine: %s", log.String())
	}
	is(memory, "MemTotal: 1000000 kB\nMemAvailable: 50000 kB\n")
	is(heat, "85000")
	look(true, true)
	look(true, true)
	for _, text := range []string{"level=WARN msg=\"low memory: 48 of the 976 MiB on this machine are free", "strained=memory", "level=ERROR msg=\"cpu-thermal is at 85 °C", "strained=temperature"} {
		if strings.Count(log.String(), text) != 1 {
			t.Errorf("the log does not say %q once: %s", text, log.String())
		}
	}
	all := ""
	for _, f := range doctor.Diagnose(n.health.Facts()) {
		all += string(f.Grade) + " " + f.Text + "\n"
	}
	for _, text := range []string{"note low memory: 48 of", "bad cpu-thermal is at 85 °C"} {
		if !strings.Contains(all, text) {
			t.Errorf("the doctor does not say %q: %s", text, all)
		}
	}
	if err := kafkaClient(t, n).ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 1<<10)}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	is(stat, "0 0 0 0 0 0 1100 0 0 0 0")
	text := metrics()
	for _, line := range []string{
		`cairn_machine_strain{by="memory"} 1`, `cairn_machine_strain{by="temperature"} 2`, `cairn_machine_strain{by="voltage"} 0`,
		`cairn_machine_memory_available_bytes 51200000`, `cairn_machine_temperature_celsius{sensor="cpu-thermal"} 85`,
		`cairn_disk_written_bytes_total{disk="mmcblk0"} 51200`, `cairn_disk_free_bytes{path=`, `cairn_disk_written_bytes_per_logged_byte `,
	} {
		if !strings.Contains(text, line) {
			t.Errorf("no %s in %s", line, text)
		}
	}

	is(memory, enough)
	is(heat, "50000")
	for range 4 {
		look(true, true)
	}
	look(false, false)
	// Of its disk it says more on a machine whose real one is slow or full.
	for _, need := range []string{"memory", "temperature"} {
		if strings.Count(log.String(), `msg="resource pressure has ended" of=`+need) != 1 {
			t.Errorf("the log does not say once that there is enough %s: %s", need, log.String())
		}
	}
}
