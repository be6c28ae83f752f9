//go:build fleet

package fleet

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/api"
	"cairn/test/harness"
)

const quick = "--config=interval=1s"

func TestCairnAsCentre(t *testing.T) {
	c := startCentre(t, 1)
	checkLifeCycle(t, c)
	checkIsolation(t, c)
	awaitFinding(t, c.Node, "note fleet-site-bad site/a")
	own := get(t, c.Node, "/doctor") + get(t, c.Node, "/metrics")
	harness.Must(t, contains(own, `cairn_fleet_site_state{site="a",state="bad"} 1`, `cairn_fleet_sites{state="never-seen"} 1`),
		harness.Expect(!strings.Contains(own, "MARKUP"), "a site's text is in the centre's findings or metrics"),
		harness.Expect(!strings.Contains(c.CLI("user", "list"), "shop7"), "a removed site's user remains"))
}

func TestKafkaAsCentre(t *testing.T) {
	c := startKafka(t)
	checkLifeCycle(t, c)
	checkIsolation(t, c)
}

func checkLifeCycle(t *testing.T, c *centre) {
	settings := c.add("shop7", quick)
	c.await("shop7", "never-seen")
	_, err := c.run(append([]string{"fleet", "add", "shop7"}, c.addFlags...)...)
	harness.Must(t, contains(harness.Stderr(err), "already exists"))
	site := startSite(t, harness.Config{Name: "site"}, settings)
	c.await("shop7", "ok", `"nodes":1,"nodes_online":1`)

	site.Kill()
	c.await("shop7", "silent")
	clone := harness.NewCluster(t, harness.Config{Name: "clone"})
	harness.Must(t, os.MkdirAll(clone.Nodes[0].Data(), 0o700))
	harness.Output(t, "", "cp", "-aT", site.Nodes[0].Data(), clone.Nodes[0].Data())
	site.Start()
	clone.Start()
	c.await("shop7", "duplicate")
	clone.Kill()
	c.await("shop7", "ok")

	settings = c.add("shop7", quick, "--renew")
	site.Restart()
	awaitFinding(t, site.Nodes[0], "bad fleet-reports-failing cluster")
	_, err = site.Nodes[0].TryCLI("", "fleet", "link")
	harness.Must(t, contains(harness.Stderr(err), "--renew"))
	site.CLI("fleet", "link", site.File("new.json", settings))
	c.await("shop7", "ok")

	_, err = c.run("fleet", "remove", "shop7")
	harness.Must(t, err)
	awaitFinding(t, site.Nodes[0], "bad fleet-reports-failing cluster")
	for _, group := range []string{"fleet", "acl", "quota"} {
		out, err := c.run(group, "list")
		harness.Must(t, err, harness.Expect(!strings.Contains(out, "shop7"), "the removed site remains in %s", out))
	}
	site.Stop()
}

// checkIsolation uses the login of site a, whose name is a prefix of its neighbour's.
func checkIsolation(t *testing.T, c *centre) {
	const other = "_fleet.status.ab"
	client, ctx := logIn(t, c.add("a")), harness.Context(t)
	owner := kadm.NewClient(logIn(t, c.add("ab")))
	c.await("ab", "never-seen")
	denied := func(what string, err error) {
		t.Helper()
		harness.Must(t, harness.Expect(errors.Is(err, kerr.TopicAuthorizationFailed), "%s: %v", what, err))
	}
	// The requests go straight to the leader, since a client would give up at the metadata.
	topics, err := owner.ListTopics(ctx)
	harness.Must(t, err, harness.Expect(len(topics) == 1 && topics.Has(other), "a site sees the topics %v", topics.Names()))
	leader := client.Broker(int(topics[other].Partitions[0].Leader))
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Topics = []kmsg.FetchRequestTopic{{Topic: other, TopicID: topics[other].ID, Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}}}
	fetched, err := fetch.RequestWith(ctx, leader)
	harness.Must(t, err)
	denied("read the neighbour's topic", kerr.ErrorForCode(fetched.Topics[0].Partitions[0].ErrorCode))
	denied("write to the neighbour's topic", sendReport(ctx, leader, other, topics[other].ID))
	admin := kadm.NewClient(client)
	_, err = admin.CreateTopic(ctx, 1, 1, nil, "_fleet.status.new")
	denied("invent a site", err)
	_, err = admin.DeleteTopic(ctx, "_fleet.status.a")
	denied("delete its own topic", err)

	err = produce(ctx, client, strings.Repeat("x", 6000))
	harness.Must(t, harness.Expect(errors.Is(err, kerr.MessageTooLarge), "a large report: %v", err), produce(ctx, client, "MARKUP"))
	c.await("a", "invalid")
	const text = `"<b>MARKUP</b>\u001b[2J\n\u202eab ok"`
	harness.Must(t, client.ProduceSync(ctx, &kgo.Record{Key: []byte("ab"), Timestamp: time.Now().AddDate(1, 0, 0), Value: []byte(
		`{"site":"ab","name":"ab","quorum":true,"interval_seconds":600,"versions":[` + text + `],"problems":[{"code":` + text + `,"text":` + text + `}]}`,
	)}).FirstErr())
	if site := c.await("a", "bad"); int64(*site.ReceivedMs) > time.Now().UnixMilli() {
		t.Fatal("the site has chosen the time of its report")
	}
	c.await("ab", "never-seen")
	out, _ := c.run("fleet", "status", "a")
	harness.Must(t, contains(out, "<b>MARKUP</b>"), harness.Expect(!strings.ContainsAny(out, "\x1b\u202e") && strings.Count(out, "\n") == 4, "the output is %q", out))
}

func TestRollingRestartIsNoProblem(t *testing.T) {
	c := startCentre(t, 1)
	site := startSite(t, harness.Config{Name: "site", Nodes: 3, Secure: true}, c.add("plant", quick))
	site.AwaitBrokers()
	site.CLI("topic", "create", "unreplicated", "--partitions", "3", "--replicas", "1")
	for _, n := range site.Nodes {
		site.Stop(n)
		c.await("plant", "ok", `"nodes_online":2`, "node-unreachable", "partitions-leaderless")
		site.Start(n)
		c.await("plant", "ok", `"nodes_online":3`)
	}
	site.Kill(site.Nodes[1])
	c.await("plant", "bad", `"code":"node-unreachable"`, `"quorum":true`)
}

func TestNewLinkSurvivesAStartWithoutAQuorum(t *testing.T) {
	c, site := startCentre(t, 1), harness.StartCluster(t, harness.Config{Name: "site", Nodes: 3})
	site.AwaitBrokers()
	site.CLI("fleet", "link", site.File("link.json", c.add("plant", quick)))
	leader := site.Nodes[c.await("plant", "ok").Report.Node-1]
	site.Kill()
	harness.Must(t, leader.Spawn())
	c.await("plant", "bad", "has no quorum")
}

func TestSiteTakesNoExistingUser(t *testing.T) {
	c := startCentre(t, 1)
	c.Cluster.CreateUser("fleet-manager")
	_, added := c.run(append([]string{"fleet", "add", "manager"}, c.addFlags...)...)
	_, removed := c.run("fleet", "remove", "manager")
	harness.Must(t, contains(harness.Stderr(added), "is not a site's"), contains(harness.Stderr(removed), "no such site"))
}

func TestSiteWhoseTopicWasDeleted(t *testing.T) {
	c := startCentre(t, 1)
	for range 2 {
		c.add("shop7")
		_, err := kadm.NewClient(c.Cluster.Kafka()).DeleteTopic(harness.Context(t), "_fleet.status.shop7")
		harness.Must(t, err)
	}
	c.CLI("fleet", "remove", "shop7")
	harness.Must(t, harness.Expect(!strings.Contains(c.CLI("user", "list"), "shop7"), "the site's user remains"))
}

func TestSiteWithBacklogAndHungDisk(t *testing.T) {
	c := startCentre(t, 1)
	site := startSite(t, harness.Config{Name: "site", DiskBytes: 512 << 20}, c.add("ship", "--config=interval=3s"))
	site.CLI("topic", "create", "readings")
	site.CLI("connect", "create", "cloud", "--type", "uplink", "site=ship", "topics=readings", "bootstrap.servers="+harness.Address(t))
	site.CLI("connect", "pause", "cloud")
	client := site.Kafka(kgo.DefaultProduceTopic("readings"))
	harness.Must(t, produce(harness.Context(t), client, "1"))
	c.await("ship", "ok", `"backlog_records":1,`)
	site.Nodes[0].Disk.Freeze()
	client.Produce(t.Context(), kgo.StringRecord("2"), nil)
	c.await("ship", "bad", "stalled")
	site.Nodes[0].Disk.Thaw()
}

func TestPrintedTableIsASiteFile(t *testing.T) {
	c, site := startCentre(t, 1), harness.StartCluster(t, harness.Config{Name: "site"})
	file := site.File("site.toml", c.CLI(append([]string{"fleet", "add", "shop7"}, c.addFlags...)...))
	site.CLI("apply", file)
	c.await("shop7", "ok")
	site.CLI("diff", file)
}

func TestCentreOfThreeNodes(t *testing.T) {
	c := startCentre(t, 3)
	startSite(t, harness.Config{Name: "site"}, c.add("shop7", quick))
	admin := kadm.NewClient(c.Cluster.Kafka())
	topics, err := admin.ListTopics(harness.Context(t))
	harness.Must(t, err)
	leader := topics["_fleet.status.shop7"].Partitions[0].Leader
	c.Cluster.Kill(c.Cluster.Nodes[leader-1])
	killed := api.Int64(time.Now().UnixMilli())
	for _, n := range []*harness.Node{c.Cluster.Nodes[leader%3], c.Cluster.Nodes[(leader+1)%3]} {
		harness.Eventually(t, "a report to the new leader", func() error {
			var page api.Page[api.FleetSite]
			err := n.API("GET", "/fleet/sites", nil, &page)
			return harness.Expect(len(page.Items) == 1 && page.Items[0].State == "ok" && *page.Items[0].ReceivedMs > killed, "%+v, %v", page, err)
		})
	}
}
