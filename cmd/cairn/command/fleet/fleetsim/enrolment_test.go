package fleetsim

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestEnrolmentOutlivesItsLaptop(t *testing.T) {
	simulate(t, 1, func(w *world) {
		first := w.startFleet()
		second, spare := first.clone(), first.read("spare.key")
		site := first.addSite("a", 1, quick, "--uplink", "sales")
		site.run("connect", "update", "centre", "compression.type=none") // a zstd decoder outlives the bubble
		delivers := func(value string) {
			site.run("produce", "sales", value)
			w.eventually("the uplink delivers", func() error {
				values, err := first.consume("a.sales")
				return expect(slices.Contains(values, value), "%v, %v", values, err)
			})
		}
		delivers("1")
		first.fails([]string{"fleet", "add", "a.b", "--centre", closedPort}, "the same prefix")

		push := second.push("[topic.prices]\nretention.ms = '2d'", "--all")
		second.run(push...)
		for _, change := range [][]string{{"topic", "delete", "prices"}, {"apply", w.file("local.toml", "[topic.prices]\nretention.ms = '2d'\n[topic.local]")}} {
			first.await("a", "ok", `"config":"current"`)
			site.run(change...)
			first.await("a", "ok", `"config":"drifted"`)
			first.run(push...)
		}

		site.setOnline(false)
		first.await("a", "silent")
		first.run(first.push("[fleet]\ninterval = '3s'", "a")...)
		second.await("a", "silent", `"config":"waiting"`)
		second.fails(second.push("[fleet]\ntolerated.silence = '1h'", "a"), "discard its change of [fleet] interval")
		site.setOnline(true)
		second.await("a", "ok", `"config":"current"`, `"interval_seconds":3`)

		w.must(os.RemoveAll(second.fleetDir), os.Mkdir(second.fleetDir, 0o700), os.WriteFile(filepath.Join(second.fleetDir, "spare.key"), spare, 0o600))
		second.run("fleet", "init", "--renew")
		second.run("fleet", "rotate", "--all", "--login")
		delivers("2")
		first.fails(first.push("[topic.stolen]", "a"), "rejected", "the keys were renewed")

		moved := *w.startFleet()
		moved.fleetDir = second.fleetDir
		file := moved.run("fleet", "add", "a", "--centre", moved.centre.kafka(), "--centre-ca", moved.login["ca"], "--uplink", "sales")
		second.fails(second.push(file+fmt.Sprintf("compression.type = 'none'\nremote.cluster.id = %q", moved.centre.id()), "a"), "moves the site")
		moved.awaitOrder("a", "apply kept")
		second.run("fleet", "remove", "a")
		moved.run(moved.push("[fleet]\ninterval = '2s'", "a")...)
		first = &moved
		delivers("3")
	})
}
