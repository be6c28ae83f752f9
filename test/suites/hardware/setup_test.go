//go:build hardware

package hardware

import (
	"errors"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	"cairn/platform/discovery"
	"cairn/test/image/machine"
)

// Three plain machines become a cluster with a site file. One dies and is replaced. Then the cluster
// loses its quorum.
func TestSetupByName(t *testing.T) {
	o, machines := owner{t, scratch(t)}, plainMachines(t, built("cairn-amd64.img"), 3)
	shown, hosts := screens(machines), map[string]string{}
	for _, name := range []string{"cairn", shown[0]["name"], shown[1]["name"], shown[2]["name"]} {
		eventually(t, "resolve "+name, func() error {
			found, err := new(discovery.Network).Lookup(t.Context(), name+".local")
			if err != nil || !found[0].Is4() {
				return fmt.Errorf("got %v, %v", found, err)
			}
			hosts[name+".local"] = found[0].String()
			return nil
		})
	}
	site := "\ufeff[topic.orders]\r\npartitions = 1\r\n[user.till]\r\npassword = { file = \"secrets/till\" }\r\n"
	o.browse(task{
		"name": "create", "url": "http://cairn.local", "hosts": hosts, "machines": shown,
		"siteFiles": []string{o.file("linz.toml", site), o.file("till", "the till's password")},
	})()
	machines[2].await("******** This is " + shown[2]["name"])
	first := machines[0]
	wantMatch(t, o.useClients(), "^new order\n$")
	wantMatch(t, o.admin(first).run("user", "list"), "till")
	wantClosed(o, machines)

	check(t, machines[2].Cut(nil))
	spare, console := plainMachines(t, built("cairn-amd64.img"), 1), "https://"+first.Address+":9600/ui/"
	o.browse(task{"name": "replace", "url": console, "machines": screens(spare)})()
	eventually(t, "the new machine votes", func() error {
		if out, err := o.admin(spare[0]).try("cluster", "status"); !strings.Contains(out, "3 of 3 voters") {
			return fmt.Errorf("%s %v", out, err)
		}
		return nil
	})
	wantMatch(t, o.admin(spare[0]).run("machine", "settings"), "mqtt-listen")

	for _, v := range append(machines[:2], spare...) {
		check(t, v.Cut(nil))
	}
	first.on()
	bySecret := &admin{t: t, flags: []string{"--http", first.Address, "--secret-file", o.path("cairn-recovery.toml")}}
	eventually(t, "read the log without a quorum", func() error { _, err := bySecret.try("machine", "log"); return err })
	o.browse(task{"name": "rescue", "url": console, "peer": machines[1].Address})()
	if first.reported("ready for setup") > 0 {
		t.Error("a claimed machine offers the setup after a power cut")
	}
}

// wantClosed checks that the setup has ended, and that the cluster is secured.
func wantClosed(o owner, machines []*vm) {
	t := o.t
	if found, err := new(discovery.Network).Lookup(t.Context(), "cairn.local"); err == nil {
		t.Errorf("%v still answers cairn.local", found)
	}
	for _, v := range machines {
		if c, err := net.DialTimeout("tcp", v.Address+":443", time.Minute); err == nil {
			t.Errorf("%s is still open", c.RemoteAddr())
		}
		wantMatch(t, run(t, "curl", "-sI", "--noproxy", "*", "http://"+v.Address), "Location: https://"+v.Address+":9600/ui/")
	}
	wantMatch(t, o.admin(machines[0]).run("security", "status", "--json"), `"acls": ?"required"`)
	_, err := try(t, "mosquitto_pub", "-h", machines[0].Address, "-t", "a", "-m", "anonymous")
	wantMatch(t, fmt.Sprint(err), "not authorised|bad user name|connection was lost")
}

// Without multicast, the owner enters addresses, and restores a backup. The whole site loses power right
// after the first machine is claimed.
func TestSetupByAddresses(t *testing.T) {
	dropMulticastDNS(t)
	o, machines := owner{t, scratch(t)}, plainMachines(t, built("cairn-amd64.img"), 3)
	backup, shown := oldBackup(o), screens(machines)
	if found, err := new(discovery.Network).Lookup(t.Context(), "cairn.local"); err == nil {
		t.Fatalf("multicast still reaches %v", found)
	}
	wait := o.browse(task{
		"name": "create", "url": "http://" + machines[0].Address, "machines": shown, "byAddress": true, "backup": backup,
	})
	eventually(t, "a second machine is claimed", func() error {
		if machines[1].reported("has been claimed")+machines[2].reported("has been claimed") == 0 {
			return errors.New("none is")
		}
		return nil
	})
	for _, v := range machines {
		check(t, v.Cut(nil))
	}
	for _, v := range machines {
		v.on()
	}
	wait()
	wantMatch(t, o.useClients(), "^old order\nnew order\n$")
	wantClosed(o, machines)
}

// oldBackup returns a backup of a cluster with one record, another CA, and another password for admin.
func oldBackup(o owner) string {
	node := exec.Command(built("cairn"), "start", "--data", o.path("old"))
	node.Env = []string{} // a node refuses workVariable, which is no setting
	check(o.t, node.Start())
	defer func() { _, _ = node.Process.Kill(), node.Wait() }()
	(&vm{Machine: &machine.Machine{Address: "127.0.0.1"}, t: o.t}).serves()
	for _, args := range [][]string{
		{"topic", "create", "orders", "--partitions", "1"},
		{"produce", "orders", "old order"},
		{"user", "create", "admin", "--role", "admin", "--password-file", o.file("old-password", "forgotten")},
		{"cluster", "ca"},
		{"backup", "--all", "--to", o.path("old.cairn"), "--passphrase-file", o.file("passphrase", ownerPassword)},
	} {
		run(o.t, "env", append([]string{"CAIRN_DATA=" + o.path("old"), built("cairn")}, args...)...)
	}
	return o.path("old.cairn")
}

// Two machines with settings do not find each other until their admin helps. A third, whose image needs
// a code, then joins them from its own page.
func TestSetupRescue(t *testing.T) {
	dropMulticastDNS(t)
	o, secret := owner{t, scratch(t)}, strings.TrimSpace(run(t, "cairn", "cluster", "secret", "new"))
	settings := fmt.Sprintf("expect = 2\nsecret = %q\n", secret)
	machines := plainMachines(t, flashedFile(t, built("cairn-amd64.img"), settings), 2)
	for _, v := range machines {
		v.await("if the network drops multicast")
	}
	first, peer := machines[0].Address, machines[1].Address
	a := &admin{t: t, flags: []string{"--address", first, "--secret-file", o.file("cairn.toml", settings)}}
	eventually(t, "read the status", func() error { _, err := a.try("machine", "status"); return err })
	wantMatch(t, a.run("machine", "log"), "1 more of 2 machines")
	wantMatch(t, a.run("machine", "reach", peer+":9601"), "tcp +ok")
	_, err := a.try("machine", "reach", peer+":9600", "--handshake")
	wantMatch(t, fmt.Sprint(err), "(?s)exit status 1.*--trust.*the step tls failed")
	wantMatch(t, a.run("machine", "add-peer", machine.UnusedAddress), "will look")
	o.browse(task{"name": "rescue", "url": "https://" + first + ":9600/ui/", "secret": secret, "peer": peer})()
	machines[1].serves()

	run(t, "cairn-image", "build", "--board", "amd64", "--cairn", built("cairn-amd64"), "--packages", built("packages"),
		"--setup", "code", "--out", o.path("image"))
	third := plainMachines(t, o.path("image"), 1)
	shown := screens(third)
	shown[0]["code"] = third[0].shows("Setup code:")
	o.browse(task{"name": "join", "url": "http://" + third[0].Address, "machines": shown, "secret": secret, "peer": peer})()
	third[0].serves()
}
