package node

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cairn/engine/control/doctor"
	"cairn/engine/storage/datadir"
	"cairn/platform/loopback"
	"cairn/platform/observe"
)

// What is about security and cannot be honoured ends the start, and on the data of an older build
// is named everywhere.
func TestSettingsThatCannotBeHonoured(t *testing.T) {
	t.Parallel()
	for name, value := range map[string]string{
		"ssl.keystore.location": "/etc/keys", "authorizer.class.name": "com.example.Authorizer", "principal.builder.class": "com.example.Builder",
	} {
		cfg := testConfig(t.TempDir())
		cfg.Kafka.Settings[name] = value
		if _, err := Open(cfg, testDeps()); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}

		older := []byte("format = 1\nid = 1\ncluster = \"x\"\n")
		cfg.Data = t.TempDir()
		if err := os.WriteFile(filepath.Join(cfg.Data, datadir.File), older, 0o600); err != nil {
			t.Fatal(err)
		}
		var log, metrics bytes.Buffer
		deps := testDeps()
		deps.Observer = observe.New(slog.New(slog.NewTextHandler(&log, nil)))
		n, err := Open(cfg, deps)
		if err != nil {
			t.Fatalf("%s on older data: %v", name, err)
		}
		<-n.Ready()
		n.broker.WriteMetrics(t.Context(), &metrics)
		findings := fmt.Sprint(doctor.Diagnose(n.health.Facts()))
		closeNode(t, n)
		for where, text := range map[string]string{"log": log.String(), "metrics": metrics.String(), "doctor": findings} {
			if !strings.Contains(text, name) {
				t.Errorf("%s on older data is not named in the %s: %s", name, where, text)
			}
		}
	}
}

// listeners and advertised.listeners do what they do in Kafka, unless cairn's own settings say it
// too. An older build did not heed them, and on its data nothing changes.
//
// Settings: listeners, advertised.listeners.
func TestListenersOfKafka(t *testing.T) {
	t.Parallel()
	address, err := loopback.Address()
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		chosen, older, heeded bool
	}{"heeded": {heeded: true}, "flags win": {chosen: true}, "older data": {older: true}} {
		cfg := testConfig(t.TempDir())
		cfg.Kafka.Settings["listeners"], cfg.Kafka.Settings["advertised.listeners"] = "PLAINTEXT://"+address, "PLAINTEXT://n1.example:19092"
		if c.chosen {
			cfg.Kafka.ListenChosen, cfg.Kafka.AdvertisedHost, cfg.Kafka.AdvertisedPort = true, "own.example", 9
		}
		if c.older {
			if err := os.WriteFile(filepath.Join(cfg.Data, datadir.File), []byte("format = 1\nid = 1\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		n := open(t, cfg)
		s := n.broker.Catalog()
		reported, named := s.Broker(1).Endpoints[0], fmt.Sprint(n.broker.IgnoredSettings())
		if at := n.Addresses()["kafka"].String(); (at == address) != c.heeded || (reported.Host == "n1.example" && reported.Port == 19092) != c.heeded {
			t.Errorf("%s: listens on %s, tells %+v", name, at, reported)
		}
		if strings.Contains(named, "{listeners ") == c.heeded || strings.Contains(named, "{advertised.listeners ") == c.heeded {
			t.Errorf("%s: named as without effect: %s", name, named)
		}
		if got := s.Settings.Text("listeners"); (got == "PLAINTEXT://"+address) != c.heeded {
			t.Errorf("%s: described as %s", name, got)
		}
		closeNode(t, n)
	}
}

// The file of the node that founds a cluster gives its min.insync.replicas. A node whose file
// differs says so.
func TestMinInSyncReplicasIsTheClusters(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := threeBrokersWith(t, func(id uint64) map[string]string {
			return map[string]string{"min.insync.replicas": map[uint64]string{1: "3", 2: "3", 3: "1"}[id]}
		})
		first := s.nodes[1].broker.Catalog()
		is := first.Settings.Topic(nil).MinInSyncReplicas(3)
		for id, n := range s.nodes {
			snapshot := n.broker.Catalog()
			if got := snapshot.Settings.Topic(nil).MinInSyncReplicas(3); got != is || got == 2 {
				t.Errorf("node %d goes by %d, node 1 by %d", id, got, is)
			}
			file := map[uint64]int{1: 3, 2: 3, 3: 1}[id]
			named := strings.Contains(fmt.Sprint(n.broker.IgnoredSettings()), "min.insync.replicas")
			if named != (file != is) {
				t.Errorf("node %d, whose file says %d of the cluster's %d, names it: %v", id, file, is, named)
			}
		}
	})
}
