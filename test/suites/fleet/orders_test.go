//go:build fleet

package fleet

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cairn/test/harness"
)

var kills = flag.Int("fleet.kills", 100, "how often TestOrdersSurviveKills kills nodes")

func TestOrdersReachTwentySites(t *testing.T) {
	o := newOwner(startCentre(t, 1))
	cloud, other := harness.StartCluster(t, harness.Config{Name: "cloud"}), harness.StartCluster(t, harness.Config{Name: "other"})
	name := func(i int) string { return fmt.Sprintf("shop%02d", i) }
	var sites []*harness.Cluster
	for i := range 20 {
		sites = append(sites, o.site(name(i), harness.Config{}))
	}
	offline := []int{0, 7, 19}
	for _, i := range offline {
		sites[i].Kill()
	}
	for _, i := range offline {
		o.await(name(i), "silent")
	}

	good := o.push(uplinkTo(cloud), "--all")
	_, closeLaptop := o.start(append(good, "--soak", "1h")...)
	o.awaitOrder("shop01", "1 apply kept")
	closeLaptop()
	harness.Must(t, harness.Expect(o.sent("shop00")+o.sent("shop02") == 0, "the second stage has not waited"), contains(o.order(good...), "kept at 17 of 20", "3 offline sites"))
	for _, i := range offline {
		sites[i].Start()
	}
	delivers := func(i int, text string) {
		sites[i].CLI("produce", "sales", text)
		harness.Eventually(t, "the uplink of "+name(i), func() error {
			records, err := harness.Records(harness.Context(t), cloud.Kafka(), name(i)+".sales")
			return harness.Expect(err == nil && len(records) > 0 && string(records[len(records)-1].Value) == text, "%d records, %v", len(records), err)
		})
	}
	for i := range sites {
		o.awaitOrder(name(i), "1 apply kept")
		delivers(i, "first")
	}

	// The other cluster passes the uplink's test, and only the running task refuses it.
	bad := o.push(strings.Replace(uplinkTo(other), "partitions = 1", "partitions = 2", 1)+"[topic.added]\npartitions = 1\n", "--all", "--allow-loss", "topic/sales")
	o.fails(bad, "stopped at site shop00: reverted: connector/cloud fails", "changes remain in topic/added", "1 of 20 sites")
	delivers(0, "second")
	o.await("shop00", "ok")
	awaitFinding(t, o.Node, "bad fleet-site-order-failed site/shop00")
	o.fails(bad, "stopped at site shop00: reverted")
	status, _ := o.run("fleet", "status")
	harness.Must(t, contains(status, "ORDER", "apply reverted", "remote.cluster.id"), lacks(sites[0].CLI("export"), "partitions = 2"), harness.Expect(o.sent("shop00") == 2, "the order was repeated"))
	for i := 1; i < len(sites); i++ {
		harness.Must(t, harness.Expect(o.sent(name(i)) == 1, "%s has got the bad file", name(i)))
	}
}

func TestOrdersThroughCairn(t *testing.T) { checkOrders(t, startCentre(t, 1)) }
func TestOrdersThroughKafka(t *testing.T) { checkOrders(t, startKafka(t)) }

func checkOrders(t *testing.T, c *centre) {
	o := newOwner(c)
	a, b := o.site("a", harness.Config{}), o.site("b", harness.Config{})
	model := harness.Source(t, "engine/internal/services/connect/transform/onnx/testdata/ridge.onnx")
	text := fmt.Sprintf("[variables]\nkeep = '7d'\n[site]\nname = '${site}'\n[model.wear]\nfile = %q\n[topic.sales]\npartitions = 1\nretention.ms = '${keep}'\n", model)
	harness.Must(t, os.WriteFile(filepath.Join(o.dir, "b.toml"), []byte("\ufeffkeep = '9d'\r\n"), 0o600))
	file := harness.File(t, "site.toml", text)
	o.fails([]string{"diff", file, "a"}, "create topic/sales", "create model/wear", "3 differences")
	o.fails([]string{"diff", harness.File(t, "typo.toml", "[topic.x]\npartitons = 1"), "a"}, "line 2")
	harness.Must(t, contains(o.order(o.push(text, "--all")...), "kept at 2 of 2"), contains(o.order("diff", file, "b"), "No differences"))
	b.CLI("diff", file, "--var", "site=b", "--var", "keep=9d")

	o.fails(o.push(text, "a", "--var", "keep=1d"), "refused", "topic/sales needs --allow-loss")
	shorten := o.push(text, "a", "--var", "keep=1d", "--allow-loss", "topic/sales")
	_, kill := o.start(append(shorten, "--trial", "1h")...)
	o.awaitOrder("a", "apply trial")
	kill()
	o.order("cancel", "a")
	o.awaitOrder("a", "apply cancelled")
	a.CLI("diff", file, "--var", "site=a")
	o.order(shorten...)
	a.CLI("diff", file, "--var", "site=a", "--var", "keep=1d")

	stolen := filepath.Join(t.TempDir(), "stolen")
	harness.Output(t, "", "cp", "-a", o.dir, stolen)
	o.CLI("fleet", "init", "--renew", "--dir", o.dir)
	_, err := o.TryCLI("", "fleet", "init", "--renew", "--dir", o.dir)
	harness.Must(t, contains(harness.Stderr(err), "has not confirmed the spare"))
	for _, user := range []string{"fleet2-a", "fleet-a"} {
		o.order("rotate", "--all", "--login", "--soak", "0")
		a.Restart()
		a.CLI("fleet", "link")
		acls, _ := o.run("acl", "list")
		harness.Must(t, contains(a.CLI("export"), user), harness.Expect(strings.Count(acls, user) == 4 && strings.Count(acls, "\nfleet") == 8, "%s", acls))
	}
	harness.Must(t, harness.Expect(logIn(t, o.links["a"]).Ping(harness.Context(t)) != nil, "the first password still works"), lacks(o.orders("a"), "rejected"))
	(&owner{centre: c, dir: stolen}).fails(o.push("[topic.stolen]", "a"), "rejected: it is not signed by a key")
	o.order("cancel", "a")
	harness.Eventually(t, "the rejection ends", func() error { return lacks(o.orders("a"), "rejected") })

	o.order("remove", "a")
	topics, _ := o.run("topic", "list", "--json")
	harness.Must(t, contains(topics, "_fleet.orders.b"), lacks(topics, "s.a"))
}

func TestOrdersCannotBreakTheLink(t *testing.T) {
	o := newOwner(startCentre(t, 1))
	site, other := o.site("a", harness.Config{}), harness.StartCluster(t, harness.Config{Name: "other", Secure: true})
	for table, cause := range map[string]string{
		"sasl.password = 'wrong-password'":                        "SASL_AUTHENTICATION_FAILED",
		fmt.Sprintf("bootstrap.servers = %q", harness.Address(t)): "cannot connect",
		fmt.Sprintf("ssl.truststore.certificates = %q", other.CA): "TLS handshake",
		"site = 'b'":       "cannot change the setting site",
		"absent = true":    "cannot remove [fleet]",
		"orders.keys = ''": "cannot remove [fleet]",
	} {
		o.fails(o.push("[topic.sales]\n[fleet]\n"+table, "a", "--allow-loss", "fleet"), "refused", cause)
	}
	harness.Must(t, contains(get(t, site.Nodes[0], "/metrics"), "cairn_fleet_report_failures_total 0\n"), lacks(site.CLI("export"), "sales"))

	cloud := harness.StartCluster(t, harness.Config{Name: "cloud"})
	o.order(o.push(uplinkTo(cloud)+"[fleet]\ninterval = '3s'", "a")...)
	o.await("a", "ok", `"interval_seconds":3`)
	o.fails(o.push(strings.Replace(uplinkTo(cloud), cloud.Nodes[0].Kafka, harness.Address(t), 1), "a"), "refused: the new settings of connector/cloud")
	o.order(o.push("[fleet]\ninterval = '2s'", "a")...) // this leaves the uplink alone
	renamed := o.push(strings.Replace(uplinkTo(other), "connector.cloud", "connector.renamed", 1), "a")
	o.fails(renamed, "refused: the file omits connector/cloud")
	o.fails(append(renamed, "--allow-loss", "connector/cloud"), "reverted: connector/renamed fails", "connector/renamed (paused)")
	harness.Must(t, harness.Expect(strings.Count(site.CLI("export"), "paused") == 1, "%s", site.CLI("export")))
	site.CLI("fleet", "link") // the last file has no [fleet]

	// Only the open connection still works. The revert must not take back its repair.
	o.CLI("user", "passwd", "fleet-a", "--password-file", harness.File(t, "password", harness.Password))
	third := harness.StartCluster(t, harness.Config{Name: "third"})
	o.fails(o.push(uplinkTo(third)+fmt.Sprintf("[fleet]\nsasl.password = %q", harness.Password), "a"), "reverted: connector/cloud fails", "changes remain in fleet")
	site.Restart()
	site.CLI("fleet", "link")
}

func TestOrdersStopAtAHarmedSite(t *testing.T) {
	o := newOwner(startCentre(t, 1))
	a, b := o.site("a", harness.Config{}), o.site("b", harness.Config{})
	file := func(url string) string {
		return fmt.Sprintf("[topic.sales]\npartitions = 1\n[notification.chat]\nurl = %q\n", url)
	}
	good := file(harness.NewInbox(t).URL)
	wait, _ := o.start(o.push(good, "--all", "--soak", "15s")...)
	o.awaitOrder("a", "apply kept")
	o.order("cancel", "--all")
	out, _ := wait()
	harness.Must(t, contains(out, "another command has sent or cancelled"))
	o.fails(o.push(file("http://"+harness.Address(t)), "--all"), "refused: the new settings of notification/chat")

	_, kill := o.start(o.push(good+"[topic.extra]", "a", "--trial", "1h")...)
	harness.Eventually(t, "the trial", func() error { return contains(a.CLI("export"), "extra") })
	kill()
	o.order("cancel", "a")
	o.awaitOrder("a", "cancelled: changes remain in topic/extra")

	a.CLI("produce", "sales", "1")
	harmful := o.push(good+"[transform.fails]\nfrom = 'sales'\nto = 'out'\njq = 'error'", "--all", "--soak", "20s")
	o.fails(harmful, "new problem (dead-letters)")
	o.fails(append(harmful, "--again"), "new problem (dead-letters)")
	harness.Must(t, harness.Expect(o.sent("b") == 0, "the second site has got an order"))
	o.order(append(harmful, "--ignore", "dead-letters")...)

	// An unfinished rotation at one site must not leave a retired key at the other.
	a.Kill()
	o.await("a", "silent")
	o.order("rotate", "--all", "--login", "--soak", "0")
	retired := strings.Fields(readFile(t, filepath.Join(o.dir, "keys.pub")))[0]
	o.CLI("fleet", "init", "--renew", "--dir", o.dir)
	o.order("rotate", "--all", "--login", "--soak", "0")
	a.Start()
	o.awaitOrder("a", "rotate kept")
	harness.Must(t, lacks(a.CLI("export")+b.CLI("export"), retired))
}

// Good and bad files alternate, while one node or all three are killed at random moments.
func TestOrdersSurviveKills(t *testing.T) {
	o := newOwner(startCentre(t, 1))
	cloud, other := harness.StartCluster(t, harness.Config{Name: "cloud"}), harness.StartCluster(t, harness.Config{Name: "other"})
	site, random := o.site("a", harness.Config{Nodes: 3}), rand.New(rand.NewPCG(74, 0))
	o.order(o.push(uplinkTo(cloud), "a")...)
	for round, left := 2, *kills; left > 0; round++ {
		target, want := cloud, "kept"
		if round%3 == 0 {
			target, want = other, "reverted"
		}
		text := func(to *harness.Cluster, partitions int) string {
			return uplinkTo(to) + fmt.Sprintf("[topic.grows]\npartitions = %d\n[topic.new%d]\npartitions = 1\n", partitions, round)
		}
		_, closeLaptop := o.start(o.push(text(target, round), "a", "--allow-loss", "topic/grows", "--trial", "4s")...)
		harness.Until(t, "the order is sent", func() bool { return o.sent("a") == round })
		ended := fmt.Sprintf("%d apply %s", round, want)
		for i := 0; i < 8 && left > 0 && !strings.Contains(o.orders("a"), ended); i, left = i+1, left-1 {
			time.Sleep(time.Duration(random.Float64() * random.Float64() * float64(6*time.Second))) // the moment of the kill
			victims := site.Nodes
			if random.IntN(2) == 0 {
				victims = victims[o.report("a").Node-1:][:1]
			}
			site.Kill(victims...)
			site.Start(victims...)
		}
		o.awaitOrder("a", ended)
		closeLaptop()
		partitions := map[string]int{"kept": round, "reverted": round - 1}[want]
		site.CLI("diff", harness.File(t, "site.toml", text(cloud, partitions)), "--var", "site=a")
		o.await("a", "ok")
	}
}
