//go:build hardware

package hardware

import (
	"strings"
	"testing"

	"cairn/test/image/machine"
)

// With only a browser, the owner of three encrypted machines gets through a reboot, a new address, a
// forgotten password, the loss of two machines, and their replacement.
func TestAfterSetup(t *testing.T) {
	o, all := owner{t, scratch(t)}, plainMachines(t, built("cairn-amd64.img"), 3)
	survivor, shown := all[0], screens(all)
	o.browse(task{"name": "encrypt", "url": "http://" + survivor.Address, "machines": shown})()
	wantMatch(t, o.read("cairn-recovery.toml"), "https://"+shown[2]["name"]+`\.local:9600`)
	o.admin(survivor).run("topic", "create", "orders", "--partitions", "1")
	records := run(t, "seq", "100")
	o.admin(survivor).run(append([]string{"produce", "orders"}, strings.Fields(records)...)...)

	o.browse(task{"name": "maintain", "url": "http://" + survivor.Address, "peer": machine.UnusedAddress})()
	survivor.Address = machine.UnusedAddress
	url := "http://" + survivor.Address
	cutAll(all...)
	survivor.on()
	survivor.await("enter the recovery key at")
	o.browse(task{"name": "unlock", "url": url + "/", "secret": setting(o.read("cairn-recovery.toml"), "secret")})()
	survivor.await("opened the znodes")
	o.browse(task{"name": "recover", "url": url})()
	wantRecords := func(v *vm) { o.admin(v).awaitOutput("^"+records, "consume", "orders", "--from", "start", "--to-end") }
	wantRecords(survivor)

	spares := plainMachines(t, built("cairn-amd64.img"), 2)
	o.browse(task{"name": "grow", "url": url, "machines": screens(spares)})()
	o.admin(survivor).awaitOutput(`"isr": ?\[\s*\d,\s*\d,\s*\d`, "topic", "describe", "orders", "--json")
	cutAll(survivor)
	wantRecords(spares[0])
}

// The only machine is reset with its settings, and set up again. Its card never has the password.
func TestSetupAfterReset(t *testing.T) {
	s, all := &shop{owner: owner{t, scratch(t)}}, plainMachines(t, built("cairn-amd64.img"), 1)
	v, url := all[0], "http://"+all[0].Address
	site := []string{s.file("site.toml", "[topic.orders]\n")}
	s.browse(task{"name": "create", "url": url, "machines": screens(all), "siteFiles": site})()
	s.browse(task{"name": "reset", "url": url})()
	v.await("imported the settings")
	eventually(t, "the setup opens again", func() error {
		_, err := try(t, "curl", "-fskm20", "--noproxy", "*", "https://"+v.Address+"/setup/v1/machine")
		return err
	})
	s.browse(task{"name": "again", "url": url})()
	wantClosed(s.owner, all)
	cutAll(v)
	s.planted = map[string]string{"password": "of $the owner", "join secret": setting(s.read("cairn-recovery.toml"), "secret")}
	wantMatch(t, strings.Join(s.found(v.Disk()), ","), "^join secret$")
}
