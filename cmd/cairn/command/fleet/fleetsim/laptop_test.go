package fleetsim

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"cairn/engine/api"
)

// quick makes a site report often, so that a test needs less virtual time.
const quick = "--config=interval=2s"

// laptop is the owner's computer. It has a fleet directory, and connects only to the centre.
type laptop struct {
	terminal
	centre *cluster
}

// startFleet starts a secured centre, and creates the keys for orders.
func (w *world) startFleet() *laptop {
	centre := w.startCluster("centre", 1).secure()
	l := &laptop{terminal{location: w.newLocation(), target: centre.target, login: centre.login, fleetDir: w.path("fleet")}, centre}
	l.run("fleet", "init")
	return l
}

// clone returns a second laptop with a copy of the fleet directory.
func (l *laptop) clone() *laptop {
	second := *l
	second.fleetDir = l.w.path("fleet")
	l.w.must(os.CopyFS(second.fleetDir, os.DirFS(l.fleetDir)))
	return &second
}

// addSite starts and enrols a site. The flags are those of `cairn fleet add`.
func (l *laptop) addSite(name string, nodes int, flags ...string) *cluster {
	l.w.Helper()
	site := l.w.startCluster(name, nodes)
	settings := l.run(append([]string{"fleet", "add", name, "--json", "--centre", l.centre.kafka(), "--centre-ca", l.login["ca"]}, flags...)...)
	site.run("fleet", "link", l.w.file("link.json", settings))
	l.await(name, "ok", "order_serial")
	return site
}

// push returns the command line that pushes a site file, with short waits.
func (l *laptop) push(text string, more ...string) []string {
	return append([]string{"fleet", "push", l.w.file("site.toml", text), "--trial", "3s", "--soak", "1s"}, more...)
}

// await waits until `cairn fleet status` shows a site in a state, with the texts in its JSON.
func (l *laptop) await(name, state string, texts ...string) (site api.FleetSite) {
	l.w.Helper()
	l.w.eventually(name+" is "+state, func() error {
		out, err := l.try("fleet", "status", name, "--json")
		site = api.FleetSite{}
		invalid := json.Unmarshal([]byte(out), &site)
		return errors.Join(invalid, contains(out, texts...), expect(site.State == state && (err == nil) == (state == "ok"), "%v", cmp.Or(err, errors.New(out))))
	})
	return site
}

func (l *laptop) status(name string) (site api.FleetSite) {
	l.w.Helper()
	out, err := l.try("fleet", "status", name, "--json")
	l.w.must(expect(json.Unmarshal([]byte(out), &site) == nil, "no status: %v", err))
	return site
}

// orders returns a line such as "3 apply kept: " for each order that a site reports.
func (l *laptop) orders(site string) (lines string) {
	for _, o := range l.status(site).Report.Orders {
		lines += fmt.Sprintf("%d %s %s: %s\n", o.Serial, o.Kind, o.State, o.Cause)
	}
	return lines
}

func (l *laptop) awaitOrder(site, text string) {
	l.w.Helper()
	l.w.eventually(site+" reports an order", func() error { return contains(l.orders(site), text) })
}

// sent returns the serial of this laptop's last order for a site.
func (l *laptop) sent(site string) int {
	var s struct{ Serial int }
	l.w.must(json.Unmarshal(l.read(site+".json"), &s))
	return s.Serial
}

// read returns a file of the fleet directory.
func (l *laptop) read(name string) []byte {
	data, err := os.ReadFile(filepath.Join(l.fleetDir, name))
	l.w.must(err)
	return data
}
