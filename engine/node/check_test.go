package node

import (
	"crypto/rand"
	"net"
	"os"
	"strings"
	"testing"

	"cairn/engine/base/limits"
	"cairn/engine/broker"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/vfs"
)

// For each of Kafka's broker settings, Check and Open agree on a value.
func TestCheckAgreesWithOpen(t *testing.T) {
	t.Parallel()
	table, err := os.ReadFile("../kafka/settings/kafka_broker.tsv")
	if err != nil {
		t.Fatal(err)
	}
	data := t.TempDir() // one for all: a node reserves disk space
	values := []string{"7", "0", "x", "true", "-1", ""}
	accepted, refused := 0, 0
	for line := range strings.Lines(string(table)) {
		name, _, _ := strings.Cut(line, "\t")
		value := values[(accepted+refused)%len(values)]
		cfg := Config{Data: data, CPUs: 1, Limits: limits.Derive(64 << 20), Kafka: &broker.OperatorSettings{Listen: "127.0.0.1:0", Settings: map[string]string{name: value}}}
		fs, wall := vfs.OS(), clock.System()
		_, checked := Check(cfg, fs)
		n, opened := Open(cfg, Deps{Runtime: mailbox.NewThreads(wall), Clock: wall, FS: fs, Observer: observe.Discard(), Random: rand.Reader, Listen: net.Listen})
		if (checked == nil) != (opened == nil) {
			t.Errorf("%s = %q: Check returns %v, and Open %v", name, value, checked, opened)
		}
		if opened != nil {
			refused++
			continue
		}
		accepted++
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	}
	if accepted < 50 || refused < 50 {
		t.Errorf("%d values accepted and %d refused: the table was not read", accepted, refused)
	}
}
