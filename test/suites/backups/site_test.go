//go:build backups

package backups

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/api"
	"cairn/test/harness"
)

const eagerCleanup = "[kafka]\n\"log.cleaner.backoff.ms\" = 100\n\"log.retention.check.interval.ms\" = 200\n"

// site is a cluster whose backup connector is named "offsite".
type site struct {
	*harness.Cluster
	t                             *testing.T
	client                        *kgo.Client
	identity, recipient, location string
	signingKey                    string
	proxy                         string // for the owner's commands
}

func startSite(t *testing.T, cfg harness.Config) *site {
	cfg.TOML = eagerCleanup
	s := &site{t: t, Cluster: harness.StartCluster(t, cfg), identity: filepath.Join(t.TempDir(), "backup.key")}
	s.AwaitBrokers()
	s.client = s.Kafka(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	secret := filepath.Join(t.TempDir(), "backup.secret")
	// The nodes may run the previous release, which creates no signing key.
	public, err := harness.Run(s.Any().Command(harness.Context(t), harness.Binary(t), "backup", "keygen", s.identity, "--signing-key-file", secret), "")
	harness.Must(t, err)
	s.recipient = strings.TrimSpace(public)
	text, err := os.ReadFile(secret)
	harness.Must(t, err)
	s.signingKey = strings.TrimSpace(string(text))
	return s
}

func (s *site) schedule(b *bucket, accessKey string, more ...string) {
	s.location = b.url
	s.CLI(append([]string{"connect", "create", "offsite", "--type", "backup", "url=" + b.proxied, "interval=1s",
		"recipients=" + s.recipient, "signing.key=" + s.signingKey, "access.key.id=" + accessKey, "secret.access.key=" + secretKey}, more...)...)
}

func (s *site) createTopic(name string, partitions int32, settings ...string) {
	configs := map[string]*string{}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		configs[key] = &value
	}
	_, err := kadm.NewClient(s.client).CreateTopic(harness.Context(s.t), partitions, -1, configs, name)
	harness.Must(s.t, err)
}

// produce writes random records of 1,000 bytes.
func (s *site) produce(topic string, partitions, count int) {
	s.t.Helper()
	var records []*kgo.Record
	for i := range count {
		r := &kgo.Record{Topic: topic, Partition: int32(i % partitions), Key: fmt.Append(nil, i%10), Value: make([]byte, 999)}
		rand.Read(r.Value)
		records = append(records, r)
	}
	harness.Must(s.t, s.client.ProduceSync(harness.Context(s.t), records...).FirstErr())
}

func (s *site) await(what string, holds func(api.Connector) bool) (c api.Connector) {
	s.t.Helper()
	harness.Promptly(s.t, 100*time.Millisecond, what, func() error {
		c = api.Connector{}
		err := s.Any().API("GET", "/connectors/offsite", nil, &c)
		return errors.Join(err, harness.Expect(len(c.Tasks) == 1 && holds(c), "the status is %+v", c))
	})
	return c
}

// awaitRun waits for a run that has everything written so far.
func (s *site) awaitRun() api.ConnectorTask {
	s.t.Helper()
	now := time.Now()
	return s.await("a run", func(c api.Connector) bool {
		at, _ := time.Parse(time.RFC3339, fmt.Sprint(c.Tasks[0].Details["last_time"]))
		return at.After(now)
	}).Tasks[0]
}

func (s *site) awaitFinding(code, text string) {
	s.t.Helper()
	s.await(code, func(c api.Connector) bool {
		return slices.ContainsFunc(c.Findings, func(f api.ConnectorFinding) bool { return f.Code == code && strings.Contains(f.Text, text) })
	})
}

func (s *site) pause() {
	s.CLI("connect", "pause", "offsite")
	s.await("the pause", func(c api.Connector) bool { return c.Tasks[0].State == "PAUSED" })
}

func (s *site) resume() api.ConnectorTask {
	s.t.Helper()
	s.CLI("connect", "resume", "offsite")
	return s.awaitRun()
}

// asOwner runs a command with the owner's key for the bucket.
func (s *site) asOwner(on *harness.Cluster, args ...string) (string, error) {
	node := on.Nodes[0] // a command that reads a backup needs no running node
	if !slices.Contains(args, "--backup") {
		node = on.Any()
	}
	cmd := node.Command(harness.Context(s.t), harness.Binary(s.t), args...)
	cmd.Env = append(cmd.Env, "AWS_ACCESS_KEY_ID=owner", "AWS_SECRET_ACCESS_KEY="+secretKey, "HTTP_PROXY="+s.proxy)
	return harness.Run(cmd, "")
}

func (s *site) backup(verb string, flags ...string) string {
	s.t.Helper()
	out, err := s.asOwner(s.Cluster, append([]string{"backup", verb, s.location}, flags...)...)
	harness.Must(s.t, err)
	return out
}

func (s *site) restore(into *harness.Cluster, flags ...string) error {
	_, err := s.asOwner(into, append([]string{"restore", "--from", s.location, "--identity", s.identity}, flags...)...)
	return err
}

// wantCopy restores a topic from the newest run, and compares it with the original.
func (s *site) wantCopy(topic string) {
	s.t.Helper()
	as := topic + "-" + rand.Text()
	harness.Must(s.t, s.restore(s.Cluster, "--topic", topic, "--as", as))
	wantRecords(s.t, read(s.t, s.client, as), read(s.t, s.client, topic))
}

func (s *site) runs() (numbers []string) {
	for line := range strings.Lines(s.backup("list", "--json")) {
		var row struct{ Run json.Number }
		harness.Must(s.t, json.Unmarshal([]byte(line), &row))
		numbers = append(numbers, row.Run.String())
	}
	return numbers
}

func read(t *testing.T, client *kgo.Client, topic string) (records []*kgo.Record) {
	t.Helper()
	harness.Eventually(t, "the records of "+topic, func() (err error) {
		records, err = harness.Records(harness.Context(t), client, topic)
		return err
	})
	return records
}

func wantRecords(t *testing.T, got, want []*kgo.Record) {
	t.Helper()
	describe := func(r *kgo.Record) string {
		return fmt.Sprintf("%d@%d %d %q %x", r.Partition, r.Offset, r.Timestamp.UnixMilli(), r.Key, crc32.ChecksumIEEE(r.Value))
	}
	for i := range min(len(got), len(want)) {
		if describe(got[i]) != describe(want[i]) {
			t.Fatalf("record %d is %s, want %s", i, describe(got[i]), describe(want[i]))
		}
	}
	if len(got) != len(want) {
		t.Fatalf("got %d records, want %d", len(got), len(want))
	}
}

func wantRefusal(t *testing.T, err error, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(harness.Stderr(err), text) {
			t.Fatalf("got %v, want an error with %q", err, text)
		}
	}
}

// table returns the latest value of each key that is not deleted.
func table(records []*kgo.Record) map[string]string {
	values := map[string]string{}
	for _, r := range records {
		if values[string(r.Key)] = string(r.Value); r.Value == nil {
			delete(values, string(r.Key))
		}
	}
	return values
}
