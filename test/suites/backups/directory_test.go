//go:build backups

package backups

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

const signingKey = "0123456789abcdef0123456789abcdef"

// scheduleToDirectory returns the node's new cairn.toml.
func (s *site) scheduleToDirectory(keep int) string {
	if s.location == "" {
		s.location = filepath.Join(s.t.TempDir(), "usb")
	}
	toml := fmt.Sprintf("[connector.offsite]\ntype = 'backup'\ndirectory = %q\nrecipients = %q\ninterval = '1s'\n'keep.runs' = %d\n'signing.key' = %q\n",
		s.location, s.recipient, keep, signingKey+s.signingKey)
	s.Any().Configure(toml)
	s.Restart()
	return toml
}

func TestDirectory(t *testing.T) {
	s := startSite(t, harness.Config{})
	s.createTopic("orders", 2)
	s.produce("orders", 2, 10)
	toml := s.scheduleToDirectory(0)
	s.awaitFinding("backup-failed", "mount the disk")
	s.backup("init")
	first, original := s.awaitRun().Details, read(t, s.client, "orders")
	s.awaitRun()

	s.CLI("topic", "delete", "--yes", "orders")
	s.awaitRun()
	wantRefusal(t, s.restore(s.Cluster, "--topic", "typo"), "has no topic")
	wantRefusal(t, s.restore(s.Cluster, "--since", "1h"), "require --topic")
	wantRefusal(t, s.restore(s.Cluster, "--topic", "orders", "--since", "1h", "--until", "2h"), "must be before")
	harness.Must(t, s.restore(s.Cluster, "--topic", "orders", "--as", "newest"), s.restore(s.Cluster, "--topic", "orders", "--as", "joined", "--since", "start"))
	wantRecords(t, read(t, s.client, "newest"), original)
	wantRecords(t, read(t, s.client, "joined"), original)
	harness.Must(t, s.restore(s.Cluster, "--topic", "orders", "--at", fmt.Sprint(first["last_time"]), "--signing-key-file", s.File("key", "\ufeff"+signingKey+"\r\n")))
	wantRecords(t, read(t, s.client, "orders"), original)
	s.client.PurgeTopicsFromClient("orders")
	s.produce("orders", 2, 10)
	s.awaitRun()
	wantRefusal(t, s.restore(s.Cluster, "--topic", "orders"), "already exists")
	wantRefusal(t, s.restore(s.Cluster, "--topic", "orders", "--as", "a/b"), "not a topic name")
	wantRefusal(t, s.restore(s.Cluster, "--topic", ""), "cannot be")
	wantRefusal(t, s.restore(s.Cluster, "--check", "--signing-key-file", s.File("other", "another key")), "not signed with this signing key")

	s.scheduleToDirectory(2)
	s.awaitRun()
	s.pause()
	if runs := s.runs(); len(runs) > 3 {
		t.Errorf("the runs %v were kept", runs)
	}
	s.backup("verify")
	s.wantCopy("orders")

	harness.Must(t, os.RemoveAll(s.location)) // another disk
	s.backup("init")
	lost := s.resume().Details["series"]
	s.awaitFinding("backup-target-changed", "a new series")
	s.pause()

	// The replacement has the same configuration, so the newest run is that of an empty cluster.
	replacement := &site{t: t, Cluster: harness.StartCluster(t, harness.Config{Name: "replacement", TOML: toml})}
	replacement.awaitRun()
	harness.Must(t, s.restore(replacement.Cluster))
	wantRecords(t, read(t, replacement.Kafka(), "orders"), read(t, s.client, "orders"))
	if series := replacement.resume().Details["series"]; series == lost {
		t.Error("the restored cluster continues the original's series")
	}
	wantRefusal(t, s.restore(s.Cluster, "--check"), "choose one with --series")
}

func TestTruncatedLog(t *testing.T) {
	s := startSite(t, harness.Config{DiskBytes: 128 << 20})
	s.createTopic("fast", 1, "cairn.durability=replicated")
	s.scheduleToDirectory(0)
	s.backup("init")
	s.produce("fast", 1, 10)
	s.Any().Disk.Sync()
	s.produce("fast", 1, 10)
	s.awaitRun()
	s.pause()
	s.CutPower()
	s.Start()
	if len(read(t, s.client, "fast")) == 20 {
		t.Skip("the records were flushed before the power cut")
	}
	s.client = s.Kafka(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	s.produce("fast", 1, 30)
	s.resume()
	s.wantCopy("fast")
}

func TestInterruptedTopicRestore(t *testing.T) {
	s := startSite(t, harness.Config{Nodes: 3})
	for _, topic := range []string{"alarms", "orders", "readings"} {
		s.createTopic(topic, 3)
		s.produce(topic, 3, 2000)
	}
	s.CLI("backup", "--all", "--no-encryption", "--to", "site.cairn")
	file, err := os.ReadFile(filepath.Join(s.Dir, "site.cairn"))
	harness.Must(t, err)
	stalled, end := io.Pipe()
	defer end.Close()
	go s.Nodes[0].Request("POST", "/api/v1/restore/topic?topic=orders&as=copy", "application/octet-stream", io.MultiReader(bytes.NewReader(file[:len(file)*3/4]), stalled))
	harness.Until(t, "the first records", func() bool { return len(read(t, s.client, "copy")) > 0 })
	s.produce("alarms", 3, 3)
	s.Restart(s.Nodes[0])
	s.AwaitBrokers()
	if err := s.Kafka().ProduceSync(harness.Context(t), &kgo.Record{Topic: "copy"}).FirstErr(); !errors.Is(err, kerr.MessageTooLarge) {
		t.Errorf("a producer of the unfinished topic gets %v", err)
	}
	reported := func() bool {
		out, err := s.Nodes[1].TryCLI("", "doctor")
		return strings.Contains(fmt.Sprint(out, err), "partly restored")
	}
	harness.Until(t, "the finding", reported)
	t.Log(s.CLI("restore", "site.cairn", "--topic", "orders", "--as", "copy"))
	wantRecords(t, read(t, s.client, "copy"), read(t, s.client, "orders"))
	harness.Until(t, "the end of the finding", func() bool { return !reported() })
}

func TestOnlyAdminsSchedule(t *testing.T) {
	s := startSite(t, harness.Config{})
	settings := fmt.Sprintf(`"url":"http://%s/backups","recipients":%q,"access.key.id":"a","secret.access.key":"b"`, s.Any().HTTP, s.recipient)
	for path, body := range map[string]string{
		"/api/v1/connectors":  `{"name":"offsite","type":"backup","config":{` + settings + `}}`,
		"/connect/connectors": `{"name":"offsite","config":{"connector.class":"backup",` + settings + `}}`,
	} {
		response, err := s.Any().As("").Request("POST", path, "application/json", strings.NewReader(body))
		harness.Must(t, err)
		if text, _ := io.ReadAll(response.Body); response.StatusCode != 403 || !bytes.Contains(text, []byte("private key")) {
			t.Errorf("%s: %s %s", path, response.Status, text)
		}
	}
}
