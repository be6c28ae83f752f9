//go:build hardware

package hardware

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"cairn/test/image/machine"
)

const ownerPassword = `pass "word" \ of $the owner`

func init() {
	const script = `
for tool in chromium:chromium curl:curl kcat:kcat mosquitto_pub:mosquitto-clients nft:nftables; do
	test/check/need "${tool%:*}" "${tool#*:}"
done
[ -d engine/services/console/_web/node_modules ] || test/check/console types # installs the packages
root=$PWD
. test/check/downloads.sh
python_env kazoo-sasl
ln -sfn "$venv" "$1/kazoo"
`
	for _, test := range []string{"TestSetupByName", "TestSetupByAddresses", "TestSetupRescue", "TestSetupAfterReset", "TestAfterSetup"} {
		ownPreparations[test] = script
	}
}

// task is the Task of the web console's image/setup.test.ts.
type task map[string]any

// owner has a browser, and a directory for its downloads and screenshots.
type owner struct {
	t   *testing.T
	dir string
}

// browse starts a task in Chromium, and returns the function that waits for its success.
func (o owner) browse(do task) (wait func()) {
	chromium, err := exec.LookPath("chromium")
	check(o.t, err)
	do["chromium"], do["dir"], do["password"] = chromium, o.dir, ownerPassword
	text, err := json.Marshal(do)
	check(o.t, err)
	c := exec.CommandContext(o.t.Context(), "../../check/console", "image")
	c.Env, c.Stdout, c.Stderr = append(os.Environ(), "CAIRN_CONSOLE_TEST="+string(text)), os.Stdout, os.Stdout
	check(o.t, c.Start())
	return func() { o.t.Helper(); check(o.t, c.Wait()) }
}

func (o owner) path(name string) string { return filepath.Join(o.dir, name) }

func (o owner) file(name, content string) string {
	check(o.t, os.WriteFile(o.path(name), []byte(content), 0o600))
	return o.path(name)
}

// admin logs in with what the setup has left.
func (o owner) admin(v *vm) *admin {
	password := o.file("password", ownerPassword)
	return &admin{t: o.t, flags: []string{"--address", v.Address, "--ca", o.path("ca.pem"), "--user", "admin", "--password-file", password}}
}

// useClients runs three clients with the settings that the page has shown, and returns the topic orders.
func (o owner) useClients() string {
	return run(o.t, "bash", "-euc", `cd "$1"
export ZOOKEEPER_PASSWORD=$2 MQTT_PASSWORD=$2
kcat=(kcat -F kcat.txt -X "sasl.password=$2" -m 60 -t orders)
echo new order | "${kcat[@]}" -P
"${kcat[@]}" -C -e -q
eval "$(grep ^mosquitto_pub mosquitto.txt)"
"$3/bin/python" -c "$(cat kazoo.txt)
from kazoo.client import KazooClient
zk = KazooClient(timeout=40, **settings)
zk.start(120)
assert zk.get(zk.create('/n', b'kept', sequence=True))[0] == b'kept'
zk.stop()"`, "clients", o.dir, ownerPassword, built("kazoo"))
}

// plainMachines switches on machines that have an image and nothing else.
func plainMachines(t *testing.T, image string, count int) (all []*vm) {
	for range count {
		// An older CPU keeps TLS from using AVX2, which QEMU emulates slowly.
		v := newVM(t, machine.Config{Disk: diskOf(t, image, 2*gigabyte), More: []string{"-cpu", "Nehalem"}})
		v.on()
		all = append(all, v)
	}
	return all
}

// screens waits until machines are ready for setup, and returns what they show.
func screens(machines []*vm) (all []map[string]string) {
	for _, v := range machines {
		name := regexp.MustCompile(`cairn-\w+`).FindString(v.await("is ready for setup"))
		all = append(all, map[string]string{"name": name, "address": v.Address, "fingerprint": v.shows("Fingerprint:")})
	}
	return all
}

func (v *vm) shows(label string) string {
	_, value, _ := strings.Cut(v.await(label), label)
	return strings.TrimSpace(value)
}

// dropMulticastDNS makes the LAN's switch drop UDP 5353. The queries of the test itself bypass that hook,
// so their responses are dropped too.
func dropMulticastDNS(t *testing.T) {
	run(t, "nft", "add table bridge mdns; add chain bridge mdns in { type filter hook prerouting priority 0; }; "+
		"add rule bridge mdns in udp dport 5353 drop; add rule bridge mdns in udp sport 5353 drop")
	t.Cleanup(func() { check(t, exec.Command("nft", "delete table bridge mdns").Run()) })
}

func wantMatch(t *testing.T, text, pattern string) {
	t.Helper()
	if !regexp.MustCompile(pattern).MatchString(text) {
		t.Errorf("got %q, want %s", text, pattern)
	}
}
