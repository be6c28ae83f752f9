//go:build hardware

package hardware

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"cairn/test/image/machine"
)

const centreAddress = "192.0.2.1:19092"

func init() { ownPreparations["TestFleetUpdate"] = "test/check/need nft nftables" }

// fleetOwner runs commands against a secured centre on this computer.
type fleetOwner struct {
	t   *testing.T
	dir string
}

func (o fleetOwner) command(args ...string) *exec.Cmd {
	c := exec.CommandContext(o.t.Context(), built("cairn"), args...)
	c.Dir, c.Env = o.dir, []string{"CAIRN_DATA=data", "HOME=" + o.dir}
	return c
}

// save writes a command's output to a file, and returns its path.
func (o fleetOwner) save(name string, args ...string) string {
	eventually(o.t, args[0], func() error {
		out, err := o.command(args...).Output()
		if failure, ok := err.(*exec.ExitError); ok {
			return fmt.Errorf("%w: %s", err, failure.Stderr)
		}
		return os.WriteFile(filepath.Join(o.dir, name), out, 0o600)
	})
	return filepath.Join(o.dir, name)
}

// output ignores the exit status.
func (o fleetOwner) output(args ...string) string {
	out, _ := o.command(args...).CombinedOutput()
	return string(out)
}

func (o fleetOwner) awaitStatus(pattern string) (match []string) {
	o.t.Helper()
	eventually(o.t, "wait for "+pattern, func() error {
		out := o.output("fleet", "status", "shop")
		if match = regexp.MustCompile(pattern).FindStringSubmatch(out); match == nil {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
	o.t.Log(match[0])
	return match
}

// Two machines accept no connection from outside. They update despite three power cuts, and then
// refuse a version that cannot reach the centre.
func TestFleetUpdate(t *testing.T) {
	o, good, bad := fleetOwner{t, scratch(t)}, update(t, "good"), update(t, "bad")
	run(t, "mount", "-t", "tmpfs", "centre", o.dir) // on a full disk, the centre would trim the update
	check(t, o.command("start", "--data", "data", "--roles", "kafka", "--clock", "trusted", "--kafka-listen", centreAddress, "--http-listen", "127.0.0.1:19600").Start())
	o.save("out", "user", "create", "owner", "--role", "admin", "--password-file", o.save("password", "backup", "keygen", "key"))
	o.save("out", "security", "enable", "--yes")
	o.save("out", "fleet", "init")
	link := o.save("link", "fleet", "add", "shop", "--centre", centreAddress, "--centre-ca", o.save("ca.pem", "cluster", "ca"), "--config", "interval=10s", "--json")

	toml := filepath.Join(o.dir, "machines.toml")
	run(t, "cairn-image", "config", "--machines", "2", toml)
	settings, err := os.ReadFile(toml)
	check(t, err)
	var machines []*vm
	for range 2 {
		v := newVM(t, machine.Config{Disk: flashed(t, open+string(settings))})
		v.on()
		machines = append(machines, v)
	}
	a := machines[0].admin(string(settings))
	machines[0].use("-keep", "before")
	a.run("fleet", "link", link)
	run(t, "nft", `add table ip site; add chain ip site out { type filter hook output priority 0; }; add chain ip site in { type filter hook input priority 0; }
		add rule ip site out oifname lan tcp flags == syn drop; add rule ip site out tcp sport 19092 counter`)
	o.awaitStatus(`2/2`)

	installations := 0
	countInstallations := func() (count int) {
		for _, v := range machines {
			count += v.said(`msg="this version is on trial"`)
		}
		return installations + count
	}
	cutPower := func() {
		installations = countInstallations()
		for _, v := range machines {
			check(t, v.Cut(nil))
		}
		for _, v := range machines {
			v.on()
		}
	}
	awaitAny := func(text string) (found *vm) {
		eventually(t, "wait for "+text, func() error {
			if i := slices.IndexFunc(machines, func(v *vm) bool { return v.said(text) > 0 }); i >= 0 {
				found = machines[i]
				return nil
			}
			return fmt.Errorf("no machine has logged it")
		})
		return found
	}
	result := make(chan string, 1)
	go func() { result <- o.output("fleet", "update", good, "shop", "--rate", "400KiB") }()
	o.awaitStatus(`downloading version good: [1-4]\d %`)
	cutPower()
	o.awaitStatus(`downloading version good: [5-9]\d %`)
	cutPower()
	awaitAny(`msg="installing an update"`)
	cutPower()
	out := <-result
	t.Log(out)
	wantText(t, out, "kept at 1 of 1")
	info, err := os.Stat(good)
	check(t, err)
	sent, _ := strconv.ParseFloat(regexp.MustCompile(`bytes (\d+)`).FindStringSubmatch(run(t, "nft", "list table ip site"))[1], 64)
	t.Logf("the centre has sent %.3f times the update's %d bytes", sent/float64(info.Size()), info.Size())
	if sent > 1.1*float64(info.Size()) || countInstallations() != 2 {
		t.Errorf("%.0f bytes, and %d installations", sent, countInstallations())
	}

	// The firewall stands for a version with a broken network driver or TLS library.
	updateToBad := []string{"fleet", "update", bad, "shop", "--rate", "0"}
	go func() { result <- o.output(updateToBad...) }()
	first := awaitAny(`msg="this version is on trial" version=bad`)
	run(t, "nft", "add rule ip site in ip saddr "+first.Address+" tcp dport 19092 drop")
	_, err = first.Serial.Await(t.Context(), "its trial: rolling back")
	check(t, err)
	run(t, "nft", "flush chain ip site in")
	out = <-result
	t.Log(out)
	wantText(t, out, "reverted", "rolled back to version good", "cannot reach the centre")
	cutPower()
	o.save("bundle.tar.gz", "fleet", "diagnose", "shop", "--to", "-")
	o.awaitStatus(`ok .* good +2/2 .* update reverted`)
	wantText(t, o.output(updateToBad...), "reverted")
	run(t, "nft", "delete table ip site")
	machines[1].use("-find", "before")
	if countInstallations() != 3 || machines[0].said("installing an update")+machines[1].said("installing an update") > 0 {
		t.Error("the failed version was installed again")
	}
	bundle := run(t, "tar", "xzOf", filepath.Join(o.dir, "bundle.tar.gz"))
	wantText(t, bundle, "Linux version")
	for _, secret := range regexp.MustCompile(`(?m)^(?:password|.*secret) = "(.+)"`).FindAllStringSubmatch(string(settings), -1) {
		if strings.Contains(bundle, secret[1]) {
			t.Errorf("the support bundle has %s", secret[0])
		}
	}
}
