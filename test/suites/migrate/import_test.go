//go:build migrate

package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"cairn/test/harness"
)

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Fatalf("%q is not in:\n%.3000s", part, text)
		}
	}
}

// startTarget starts three nodes with Kafka's security settings. It returns an address that needs a login.
func startTarget(t *testing.T) (c *harness.Cluster, login string) {
	file := harness.File(t, "server.properties", brokerSettings+"authorizer.class.name=kafka.security.authorizer.AclAuthorizer\nzookeeper.connect=zk:2181")
	c = harness.NewCluster(t, harness.Config{Nodes: 3, Flags: []string{"--server-properties", file, "--memory", "128MiB"}})
	for _, n := range c.Nodes {
		login = harness.Address(t)
		n.Configure(fmt.Sprintf("schema-registry-listen = %q\n[kafka]\nlisteners = 'OPEN://%s,LOGIN://%s'", harness.Address(t), n.Kafka, login))
	}
	c.Start()
	c.AwaitBrokers()
	return c, login
}

// command returns the import, with the login of a super user.
func (k *kafka) command(more ...string) []string {
	file := harness.File(k.t, "admin.properties", "security.protocol=SASL_PLAINTEXT\r\nsasl.mechanism=SCRAM-SHA-256\r\n"+
		"sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\\r\n username=\"root\" password=\""+harness.Password+"\";")
	return append([]string{"restore", "--from-kafka", k.login, "--kafka-config", file, "--kafka-zookeeper", k.zooKeeper}, more...)
}

// describe returns the records, offsets, lags and rights at an address.
func (k *kafka) describe(address string) (all []string) {
	acls, count := "org.apache.kafka.tools.AclCommand", 0
	if k.zooKeeper != "" {
		acls = "kafka.admin.AclCommand"
	}
	for _, topic := range topics {
		records, err := harness.Records(harness.Context(k.t), k.client, topic)
		harness.Must(k.t, err)
		count += len(records)
	}
	for _, command := range []string{
		fmt.Sprint("org.apache.kafka.tools.consumer.ConsoleConsumer --from-beginning --isolation-level read_committed --max-messages ", count,
			" --include ", strings.Join(topics, "|"), " --property print.offset=true --property print.partition=true",
			" --property print.timestamp=true --property print.key=true --property print.headers=true"),
		"org.apache.kafka.tools.GetOffsetShell --exclude-internal-topics",
		"org.apache.kafka.tools.consumer.group.ConsumerGroupCommand --describe --group books",
		acls + " --list",
	} {
		all = append(all, k.tool(address, command))
	}
	return all
}

func (k *kafka) compare(address string, want []string) {
	for i, got := range k.describe(address) {
		if got != want[i] {
			k.t.Errorf("at %s:\n%.2000s\nwant:\n%.2000s", address, got, want[i])
		}
	}
}

// firstUnread writes a payment, and returns the offset at which the group's user continues with its old password.
func firstUnread(t *testing.T, c *harness.Cluster, login string) int64 {
	harness.Must(t, c.Kafka().ProduceSync(harness.Context(t), &kgo.Record{Topic: "payments"}).FirstErr())
	consumer := connect(t, login, kgo.SASL(scram.Auth{User: user, Pass: harness.Password}.AsSha256Mechanism()), kgo.ConsumerGroup("books"), kgo.ConsumeTopics("payments"))
	fetches := consumer.PollRecords(harness.Context(t), 1)
	harness.Must(t, fetches.Err())
	return fetches.Records()[0].Offset
}

// move imports Kafka, and compares both sides with the source from before.
func move(t *testing.T, k *kafka, c *harness.Cluster) (out string) {
	before := k.describe(k.open)
	contains(t, strings.Join(before, ""), "kept", "payments:0:33", "books", "DENY")
	contains(t, c.CLI(k.command("--dry-run")...), "6 topics", "1 group", "3 ACLs", "2 quotas", "Nothing was changed")
	out = c.CLI(k.command()...)
	t.Log(out)
	k.compare(c.Any().Kafka, before)
	k.compare(k.open, before)
	contains(t, c.CLI("topic", "describe", "large", "--json"), "7776000000", "3000000", "LogAppendTime")
	contains(t, c.CLI("topic", "describe", "state", "--json"), "compact")
	contains(t, c.CLI("schema", "get", "s", "--json"), "42", "double")
	return out
}

func TestKafka3WithZooKeeper(t *testing.T) {
	k := startKafka3(t)
	k.grant()
	k.fill(3)
	createJob := func(address string) string {
		conn, _, err := zk.Connect([]string{address}, 30*time.Second, zk.WithLogInfo(false))
		harness.Must(t, err)
		defer conn.Close()
		_, _ = conn.Create("/config/app", []byte("own"), 0, zk.WorldACL(zk.PermAll)) // the import has created it in cairn
		name, err := conn.Create("/config/app/job-", nil, zk.FlagSequence, zk.WorldACL(zk.PermAll))
		harness.Must(t, err)
		return name
	}
	createJob(k.zooKeeper)
	c, login := startTarget(t)
	c.CLI("zk", "create", "/mine", "x")
	_, err := c.Any().TryCLI("", k.command()...)
	contains(t, fmt.Sprint(err), "would replace those of this cluster (/mine)")
	c.CLI("zk", "rm", "/mine")
	contains(t, move(t, k, c), "2 users", "3 znodes")
	contains(t, createJob(c.Any().ZooKeeper), "job-0000000001")

	consumer := connect(t, login, kgo.SASL(scram.Auth{User: user, Pass: harness.Password}.AsSha256Mechanism()), kgo.ConsumerGroup("books"), kgo.ConsumeTopics("payments"))
	var offsets []int64
	for ctx := harness.Context(t); !slices.Contains(offsets, 31); {
		fetches := consumer.PollFetches(ctx)
		harness.Must(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { offsets = append(offsets, r.Offset) })
	}
	contains(t, fmt.Sprint(offsets), "[7 8 9 22 23 24 25 26 27 28 29 30 31]")
	if _, err := harness.Records(harness.Context(t), consumer, "state"); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("despite the DENY: %v", err)
	}
}

func TestKafka4(t *testing.T) {
	k := startKafka4(t)
	k.grant()
	k.fill(1)
	open := harness.StartCluster(t, harness.Config{Name: "open"})
	_, err := open.Any().TryCLI("", k.command()...)
	contains(t, fmt.Sprint(err), "requires a login", "nothing was changed")
	c, _ := startTarget(t)

	// A producer that still writes fails the import, which can then be repeated.
	harness.Until(t, "an import that notices the producer", func() bool {
		done := make(chan error, 1)
		go func() { _, err := c.Any().TryCLI("", k.command()...); done <- err }()
		for len(done) == 0 {
			k.produce(k.client, "codecs", "late", "v")
		}
		refusal := fmt.Sprint(<-done)
		contains(t, refusal, "producer")
		return strings.Contains(refusal, "the source is still in use")
	})
	contains(t, move(t, k, c), "create these users", user)
	t.Run("back with MirrorMaker", func(t *testing.T) { moveBack(t, k, c) })
}

// moveBack runs the manual's recipe for a topic that Kafka lacks.
func moveBack(t *testing.T, k *kafka, c *harness.Cluster) {
	manual, err := os.ReadFile(harness.Source(t, "docs/operate/migrate.md"))
	harness.Must(t, err)
	_, recipe, _ := strings.Cut(string(manual), "```properties")
	recipe, _, _ = strings.Cut(recipe, "```")
	_, err = k.admin.DeleteTopics(harness.Context(t), "payments", "large")
	harness.Must(t, err)
	k.create("large", 1, "max.message.bytes=3000000")
	file := harness.File(t, "mirror.properties", strings.NewReplacer("127.0.0.1:19092", k.open, "127.0.0.1:9092", c.Any().Kafka).Replace(recipe))
	jars := harness.Download(t, `maven_jars "mirror-$kafka_version" org.apache.kafka:connect-{mirror,runtime}:"$kafka_version"`, "$cache/mirror-$kafka_version/libs/*")
	harness.Spawn(t, java(jars, "org.apache.kafka.connect.mirror.MirrorMaker", file)...)
	for topic, want := range map[string]int{"payments": 20, "large": 1} {
		client := connect(t, k.open)
		harness.Eventually(t, "the records of "+topic, func() error {
			records, err := harness.Records(harness.Context(t), client, topic)
			return cmp.Or(err, harness.Expect(len(records) == want, "%d records", len(records)))
		})
	}
}
