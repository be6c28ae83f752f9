//go:build fleet

package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"cairn/engine/api"
	"cairn/test/harness"
)

var kafkaJars string

func TestMain(m *testing.M) {
	flag.Parse()
	kafkaJars = harness.NeedDownload("TEST_KAFKA_JARS", "need java openjdk-17-jre-headless; kafka_jars", "$cache/kafka-$kafka_version")
	harness.MainIsolated(m)
}

// centre is cairn or Apache Kafka, as its owner uses it.
type centre struct {
	*harness.Node // runs the commands
	t             *testing.T
	flags         []string // of every command
	addFlags      []string
}

func startCentre(t *testing.T, nodes int) *centre {
	c := harness.StartCluster(t, harness.Config{Name: "centre", Nodes: nodes, Secure: true})
	c.AwaitBrokers()
	return &centre{Node: c.Nodes[0], t: t, addFlags: []string{"--centre", strings.Join(c.Brokers(), ","), "--centre-ca", c.File("ca.pem", c.CA)}}
}

func (c *centre) run(args ...string) (string, error) {
	return c.TryCLI("", slices.Concat(args, c.flags)...)
}

// add returns a line of settings for each site.
func (c *centre) add(args ...string) string {
	c.t.Helper()
	return c.CLI(slices.Concat([]string{"fleet", "add", "--json"}, args, c.addFlags, c.flags)...)
}

// await waits until `cairn fleet status` shows a site in a state, with the texts in its JSON.
func (c *centre) await(name, state string, texts ...string) (site api.FleetSite) {
	c.t.Helper()
	harness.Eventually(c.t, name+" is "+state, func() error {
		out, err := c.run("fleet", "status", name, "--json")
		site = api.FleetSite{}
		return errors.Join(json.Unmarshal([]byte(out), &site), contains(out, texts...),
			harness.Expect(site.State == state && (err == nil) == (state == "ok" || state == "never-seen"), "%s: %v", out, err))
	})
	return site
}

func contains(out string, texts ...string) (err error) {
	for _, text := range texts {
		err = errors.Join(err, harness.Expect(strings.Contains(out, text), "%q is not in %.3000s", text, out))
	}
	return err
}

func get(t *testing.T, n *harness.Node, path string) string {
	t.Helper()
	response, err := n.Request("GET", path, "", nil)
	harness.Must(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	harness.Must(t, err)
	return string(body)
}

// hasFinding returns an error unless a node's doctor has a finding such as "bad CODE SUBJECT".
func hasFinding(t *testing.T, n *harness.Node, want string) error {
	var report struct {
		Findings []struct{ Grade, Code, Subject string }
	}
	harness.Must(t, json.Unmarshal([]byte(get(t, n, "/doctor")), &report))
	var all string
	for _, f := range report.Findings {
		all += f.Grade + " " + f.Code + " " + f.Subject + "\n"
	}
	return contains(all, want+"\n")
}

func awaitFinding(t *testing.T, n *harness.Node, want string) {
	t.Helper()
	harness.Eventually(t, want, func() error { return hasFinding(t, n, want) })
}

func startSite(t *testing.T, cfg harness.Config, settings string) *harness.Cluster {
	t.Helper()
	site := harness.StartCluster(t, cfg)
	site.CLI("fleet", "link", site.File("link.json", "\ufeff"+settings+"\r\n"))
	return site
}

// logIn returns a client with a site's login, whose default topic is that site's.
func logIn(t *testing.T, settings string) *kgo.Client {
	var link api.FleetLinkSettings
	harness.Must(t, json.Unmarshal([]byte(settings), &link))
	s := link.Settings
	options := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(s["bootstrap.servers"], ",")...), kgo.DefaultProduceTopic("_fleet.status." + s["site"]),
		kgo.SASL(scram.Auth{User: s["sasl.username"], Pass: s["sasl.password"]}.AsSha512Mechanism()),
		kgo.DisableIdempotentWrite(), kgo.DisableClientMetrics(), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ConnIdleTimeout(5 * interval), kgo.MetadataMaxAge(30 * interval),
	}
	if ca := s["ssl.truststore.certificates"]; ca != "" {
		options = append(options, kgo.DialTLSConfig(harness.Trusting(t, ca)))
	}
	client, err := kgo.NewClient(options...)
	harness.Must(t, err)
	t.Cleanup(client.Close)
	return client
}

func produce(ctx context.Context, client *kgo.Client, value string) error {
	return client.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr()
}
