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

var kills = flag.Int("fleet.kills", 10, "how often TestOrdersSurviveKills kills nodes")

func TestOrdersThroughCairn(t *testing.T) { checkOrders(t, startCentre(t, 1)) }
func TestOrdersThroughKafka(t *testing.T) { checkOrders(t, startKafka(t)) }

func checkOrders(t *testing.T, c *centre) {
	o := newOwner(c)
	a, b := o.site("a", harness.Config{}), o.site("b", harness.Config{})
	model := harness.Source(t, "engine/services/connectors/transform/onnx/testdata/ridge.onnx")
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

// Good and bad files alternate, while one node or all three are killed at random moments. Package
// fleetsim has the long form, but only a real kill can interrupt a node that is not waiting.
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
