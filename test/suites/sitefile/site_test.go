//go:build sitefile

package sitefile

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

func model(t *testing.T, name string) string {
	return harness.Source(t, "engine/services/connectors/transform/onnx/testdata/"+name+".onnx")
}

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Fatalf("%q is missing from:\n%s", part, text)
		}
	}
}

func refused(t *testing.T, c *harness.Cluster, want string, args ...string) {
	t.Helper()
	_, err := c.Any().TryCLI("", args...)
	contains(t, fmt.Sprint(err), want)
}

// written identifies the state of the tree and of the models, which is all that an apply can write.
func written(t *testing.T, c *harness.Cluster) string {
	zxid := regexp.MustCompile(`zxid 0x\w+`).FindString(c.CLI("backup", "--znodes", "--to", "tree"))
	contains(t, zxid, "zxid")
	return zxid + c.CLI("model", "list", "--json")
}

func TestExportOfAClusterBuiltByHand(t *testing.T) {
	c := harness.StartCluster(t, harness.Config{Name: "source", Nodes: 1, Secure: true})
	address := harness.Address(t)
	c.CreateUser("anna b.ü", "--role", "viewer", "--zookeeper")
	type object = map[string]any
	n := c.Any()
	harness.Must(t,
		n.API("PUT", "/site", object{"name": `Werk "Süd" ${x}`}, nil),
		n.API("POST", "/topics", object{"name": "a.b", "partition_count": 3, "replication_factor": 1, "settings": object{"cleanup.policy": "delete, compact", "min.cleanable.dirty.ratio": "0.10"}}, nil),
		n.API("POST", "/topics", object{"name": "events", "settings": object{"cairn.append": "conditional"}}, nil),
		n.API("POST", "/acls", object{"acls": []object{
			{"principal": "anna b.ü", "operation": "describe_configs", "resource_type": "cluster"},
			{"principal": "User:*", "operation": "write", "resource_type": "transactional_id", "resource_name": "x,y/", "pattern": "prefixed", "permission": "deny", "host": "::1"},
		}}, nil),
		n.API("PATCH", "/quotas", object{"user": "*", "client_id": "c/1", "set": object{"request_percentage": 12.5}}, nil),
		n.API("PATCH", "/quotas", object{"ip": "0:0:0:0:0:0:0:1", "set": object{"connection_creation_rate": 50}}, nil))
	c.CLI("model", "upload", "wear", model(t, "ridge"))
	c.CLI("connect", "create", "hook", "--paused", "--type", "http-sink", "topics=a.b, events", "url=http://"+address, "token="+harness.Password)
	c.CLI("connect", "create", "owned", "--paused", "--type", "transform", "from=a.b", "to=scores", "creator.user="+harness.Admin,
		"steps=[[step]]\r\ntype = 'model'\r\nmodel = \"wear\"\r\nvector = \"x\"\r\n")
	c.CLI("notify", "add", "owner", "--url", "http://"+address, "delay=1h")
	recipient := regexp.MustCompile(`age1\w+`).FindString(c.CLI("backup", "keygen", "key"))
	c.CLI("connect", "create", "offsite", "--paused", "--type", "backup", "url=http://"+address+"/bucket/a", "recipients="+recipient,
		"access.key.id=a", "secret.access.key="+harness.Password)
	harness.Must(t, n.API("PUT", "/fleet/link", object{"settings": object{
		"site": "a", "bootstrap.servers": address, "security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "a", "sasl.password": harness.Password,
	}}, nil))

	c.CLI("export", "--to", "site.toml")
	file, text := filepath.Join(c.Dir, "site.toml"), c.CLI("export")
	contains(t, text, "[site]", "[fleet]", "[notification.", "[topic.", "[[acl]]", "[[quota]]", "[user.", "[model.", "[connector.", "[transform.", "[backup.")
	if strings.Contains(text, harness.Password) {
		t.Fatal("the export has a secret")
	}
	empty := harness.StartCluster(t, harness.Config{Name: "empty", Nodes: 1, Secure: true})
	contains(t, c.CLI("apply", file), "No differences.") // it writes only the file's ownership
	before, emptyBefore := written(t, c), written(t, empty)
	refused(t, empty, "does not have this secret yet", "apply", file)

	harness.Must(t, os.Mkdir(filepath.Join(c.Dir, "secrets"), 0o700))
	for _, name := range regexp.MustCompile(`secrets/[^"]+`).FindAllString(text, -1) {
		if c.File(name, harness.Password+"\r\n"); strings.HasSuffix(name, "url") {
			c.File(name, "http://"+address)
		}
	}
	contains(t, c.CLI("apply", file), "No differences.")
	refused(t, empty, "exit status 1", "diff", file)
	if after := written(t, c) + written(t, empty); after != before+emptyBefore {
		t.Fatalf("the clusters have changed from %s to %s", before+emptyBefore, after)
	}

	empty.CLI("apply", file)
	contains(t, empty.CLI("diff", file), "No differences.")
	if got := empty.CLI("export"); got != text {
		t.Fatalf("the second cluster's export differs:\n%s", got)
	}
}

const initial = `
[topic.readings]
partitions = 2
[topic.ledger]
cairn.audit = true
[transform.copy]
from = "readings"
to = "copies"
jq = "."
`

func produce(t *testing.T, c *harness.Cluster, topic, lines string) {
	t.Helper()
	_, err := c.Any().TryCLI(lines, "produce", topic)
	harness.Must(t, err)
}

func awaitRecords(t *testing.T, c *harness.Cluster, topic string, want int) (records []*kgo.Record) {
	t.Helper()
	client := c.Kafka()
	harness.Eventually(t, "the records of "+topic, func() (err error) {
		records, err = harness.Records(harness.Context(t), client, topic)
		return harness.Expect(err == nil && len(records) == want, "%d records, want %d (%v)", len(records), want, err)
	})
	return records
}

func TestReplacementWithTheSameFileIsRestored(t *testing.T) {
	file, backup := harness.File(t, "site.toml", initial), filepath.Join(t.TempDir(), "backup")
	old := harness.StartCluster(t, harness.Config{Name: "old", Nodes: 1})
	old.CLI("apply", "--initial", file)
	produce(t, old, "readings", "1\n2\n3\n")
	produce(t, old, "ledger", "1\n")
	awaitRecords(t, old, "copies", 3)
	old.CLI("backup", "--all", "--no-encryption", "--to", backup)
	refused(t, old, "cluster without topics", "restore", backup) // its records would be lost
	old.Kill(old.Nodes...)

	c := harness.StartCluster(t, harness.Config{Name: "replacement", Nodes: 1})
	c.CLI("apply", "--initial", file)
	t.Log(c.CLI("restore", backup))
	awaitRecords(t, c, "readings", 3)
	awaitRecords(t, c, "ledger", 1)
	contains(t, c.CLI("apply", "--initial", file), "already applied")
	contains(t, c.CLI("apply", file), "state: paused -> (unset)")
	produce(t, c, "readings", "4\n")
	awaitRecords(t, c, "copies", 4) // the transform has the backup's position
	c.CLI("diff", file)
}

func TestInitialFileOnThreeNodes(t *testing.T) {
	c := harness.StartCluster(t, harness.Config{Nodes: 3})
	c.AwaitBrokers()
	file, joining := c.File("site.toml", initial+"[topic.wide]\nreplication.factor = 1\n"), c.Nodes[2]
	c.Stop(joining)
	harness.Must(t, os.RemoveAll(filepath.Join(joining.Dir, "data")))
	c.Start(joining)
	c.AwaitBrokers()
	contains(t, joining.CLI("apply", "--initial", file), "has joined an existing cluster")

	outputs := make(chan string)
	for _, n := range c.Nodes[:2] {
		go func() {
			var out string
			err := harness.Wait("the apply", func() (err error) { out, err = n.TryCLI("", "apply", "--initial", file); return err })
			outputs <- fmt.Sprint(out, err)
		}()
	}
	contains(t, <-outputs+<-outputs, "create topic/readings", "already applied")
	joining.CLI("diff", file)

	c.File("site.toml", initial+"[topic.wide]\nreplication.factor = 3\npartitions = 4\n")
	joining.CLI("apply", file, "--allow-loss", "topic/wide")
	c.CLI("diff", file)
}
