package fleetsim

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

var cutCount = flag.Int("fleet.cuts", 8, "how often TestOrdersSurvivePowerCuts cuts the power")

// closedPort is an address at which nothing listens.
const closedPort = "127.1.0.1:25999"

// uplinkTo is a site file whose last table is an uplink.
func uplinkTo(cloud *cluster) string {
	return "[topic.sales]\npartitions = 1\n[connector.cloud]\ntype = 'uplink'\nsite = '${site}'\ntopics = 'sales'\n" +
		fmt.Sprintf("compression.type = 'none'\nbootstrap.servers = %q\n", cloud.kafka())
}

func TestOrdersReachManySites(t *testing.T) { simulate(t, 1, reachManySites) }

func reachManySites(w *world) {
	count := 20
	if testing.Short() {
		count = 6
	}
	l, cloud, other := w.startFleet(), w.startCluster("cloud", 1), w.startCluster("other", 1)
	var sites []*cluster
	for i := range count {
		sites = append(sites, l.addSite(fmt.Sprintf("shop%02d", i), 1, quick))
	}
	offline := []*cluster{sites[0], sites[count/2], sites[count-1]}
	for _, site := range offline {
		site.cutPower()
		l.await(site.name, "silent")
	}

	good := l.push(uplinkTo(cloud), "--all")
	_, closeLaptop := l.background(append(good, "--soak", "1h")...)
	l.awaitOrder("shop01", "1 apply kept")
	time.Sleep(time.Minute)
	closeLaptop()
	w.must(expect(l.sent("shop00")+l.sent("shop02") == 0, "the second stage has not waited"))
	w.must(contains(l.run(good...), fmt.Sprintf("kept at %d of %d", count-3, count), "3 offline sites"))
	delivers := func(site *cluster, text string) {
		site.run("produce", "sales", text)
		w.eventually("the uplink of "+site.name+" delivers", func() error {
			values, err := cloud.consume(site.name + ".sales")
			return expect(slices.Contains(values, text), "%v, %v", values, err)
		})
	}
	for _, site := range sites {
		site.start()
		l.awaitOrder(site.name, "1 apply kept")
		delivers(site, "first")
	}

	// The other cluster passes the uplink's test, and only the running task refuses it.
	bad := l.push(strings.Replace(uplinkTo(other), "partitions = 1", "partitions = 2", 1)+"[topic.added]\npartitions = 1\n", "--all", "--allow-loss", "topic/sales")
	l.fails(bad, "stopped at site shop00: reverted: connector/cloud fails", "changes remain in topic/added", fmt.Sprintf("1 of %d sites", count))
	delivers(sites[0], "second")
	l.await("shop00", "ok")
	l.awaitFinding("bad fleet-site-order-failed site/shop00")
	l.fails(bad, "stopped at site shop00: reverted")
	status, _ := l.try("fleet", "status")
	w.must(contains(status, "ORDER", "apply reverted", "remote.cluster.id"), lacks(sites[0].run("export"), "partitions = 2"), expect(l.sent("shop00") == 2, "the order was repeated"))
	for _, site := range sites[1:] {
		w.must(expect(l.sent(site.name) == 1, "%s has got the bad file", site.name))
	}
}

func TestOrdersCannotBreakTheLink(t *testing.T) { simulate(t, 1, tryToBreakTheLink) }

func tryToBreakTheLink(w *world) {
	l := w.startFleet()
	site, other := l.addSite("a", 1, quick), w.startCluster("other", 1).secure()
	for table, cause := range map[string]string{
		"sasl.password = 'wrong-password'":                        "SASL_AUTHENTICATION_FAILED",
		fmt.Sprintf("bootstrap.servers = %q", closedPort):         "cannot connect",
		fmt.Sprintf("ssl.truststore.certificates = %q", other.ca): "TLS handshake",
		"site = 'b'":       "cannot change the setting site",
		"absent = true":    "cannot remove [fleet]",
		"orders.keys = ''": "cannot remove [fleet]",
	} {
		l.fails(l.push("[topic.sales]\n[fleet]\n"+table, "a", "--allow-loss", "fleet"), "refused", cause)
	}
	w.must(contains(site.get("/metrics"), "cairn_fleet_report_failures_total 0\n"), lacks(site.run("export"), "sales"))

	cloud := w.startCluster("cloud", 1)
	l.run(l.push(uplinkTo(cloud)+"[fleet]\ninterval = '3s'", "a")...)
	l.await("a", "ok", `"interval_seconds":3`)
	l.fails(l.push(strings.Replace(uplinkTo(cloud), cloud.kafka(), closedPort, 1), "a"), "refused: the new settings of connector/cloud")
	l.run(l.push("[fleet]\ninterval = '2s'", "a")...) // this leaves the uplink alone
	renamed := l.push(strings.Replace(uplinkTo(other), "connector.cloud", "connector.renamed", 1), "a")
	l.fails(renamed, "refused: the file omits connector/cloud")
	l.fails(append(renamed, "--allow-loss", "connector/cloud"), "reverted: connector/renamed fails", "connector/renamed (paused)")
	export := site.run("export")
	w.must(expect(strings.Count(export, "paused") == 1, "%s", export))
	site.run("fleet", "link") // the last file has no [fleet]

	// Only the open connection still works. The revert must not take back its repair.
	l.run("user", "passwd", "fleet-a", "--password-file", w.file("password", password))
	third := w.startCluster("third", 1)
	l.fails(l.push(uplinkTo(third)+fmt.Sprintf("[fleet]\nsasl.password = %q", password), "a"), "reverted: connector/cloud fails", "changes remain in fleet")
	site.shutDown()
	site.start()
	site.run("fleet", "link")
}

func TestOrdersStopAtAHarmedSite(t *testing.T) { simulate(t, 1, harmASite) }

func harmASite(w *world) {
	l, web := w.startFleet(), w.startWebhook()
	a, b := l.addSite("a", 1, quick), l.addSite("b", 1, quick)
	file := func(url string) string {
		return fmt.Sprintf("[topic.sales]\npartitions = 1\n[notification.chat]\nurl = %q\n", url)
	}
	good := file(web.url)
	wait, _ := l.background(l.push(good, "--all", "--soak", "1m")...)
	l.awaitOrder("a", "apply kept")
	l.run("fleet", "cancel", "--all")
	_, err := wait()
	w.must(contains(fmt.Sprint(err), "another command has sent or cancelled"))
	l.fails(l.push(file("http://"+closedPort), "--all"), "refused: the new settings of notification/chat")

	_, closeLaptop := l.background(l.push(good+"[topic.extra]", "a", "--trial", "1h")...)
	w.eventually("the trial begins", func() error { return contains(a.run("export"), "extra") })
	closeLaptop()
	l.run("fleet", "cancel", "a")
	l.awaitOrder("a", "cancelled: changes remain in topic/extra")

	a.run("produce", "sales", "1", "poison", "3")
	harmful := l.push(good+fmt.Sprintf("[connector.fails]\ntype = 'http-sink'\ntopics = 'sales'\nurl = %q", web.url), "--all", "--soak", "20s")
	l.fails(harmful, "new problem (dead-letters)")
	l.fails(append(harmful, "--again"), "new problem (dead-letters)")
	w.must(expect(l.sent("b") == 0, "the second site has got an order"))
	l.run(append(harmful, "--ignore", "dead-letters")...)

	// An unfinished rotation at one site must not leave a retired key at the other.
	a.cutPower()
	l.await("a", "silent")
	l.run("fleet", "rotate", "--all", "--login", "--soak", "0")
	retired := strings.Fields(string(l.read("keys.pub")))[0]
	l.run("fleet", "init", "--renew")
	l.run("fleet", "rotate", "--all", "--login", "--soak", "0")
	a.start()
	l.awaitOrder("a", "rotate kept")
	w.must(lacks(a.run("export")+b.run("export"), retired))
}

func TestOrdersSurvivePowerCuts(t *testing.T) { simulate(t, 74, cutPowerDuringOrders) }

// Good and bad files alternate, while one node or all three lose power at random moments.
func cutPowerDuringOrders(w *world) {
	l, cloud, other := w.startFleet(), w.startCluster("cloud", 1), w.startCluster("other", 1)
	site := l.addSite("a", 3, quick)
	l.run(l.push(uplinkTo(cloud), "a")...)
	for round, left := 2, *cutCount; left > 0; round++ {
		target, want, partitions := cloud, "kept", round
		if round%3 == 0 {
			target, want, partitions = other, "reverted", round-1
		}
		text := func(to *cluster, partitions int) string {
			return uplinkTo(to) + fmt.Sprintf("[topic.grows]\npartitions = %d\n[topic.new%d]\npartitions = 1\n", partitions, round)
		}
		_, closeLaptop := l.background(l.push(text(target, round), "a", "--allow-loss", "topic/grows", "--trial", "4s")...)
		w.eventually("the order is sent", func() error { return expect(l.sent("a") == round, "the serial is %d", l.sent("a")) })
		ended := fmt.Sprintf("%d apply %s", round, want)
		for i := 0; i < min(8, *cutCount/2+1) && left > 0 && !strings.Contains(l.orders("a"), ended); i, left = i+1, left-1 {
			w.pause(6 * time.Second)
			if w.random.IntN(2) == 0 {
				site.machines[l.status("a").Report.Node-1].cutPower()
			} else {
				site.cutPower()
			}
			site.start()
		}
		l.awaitOrder("a", ended)
		closeLaptop()
		site.run("diff", w.file("site.toml", text(cloud, partitions)), "--var", "site=a")
		l.await("a", "ok")
	}
}
