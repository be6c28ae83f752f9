//go:build hardware

package hardware

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"cairn/test/image/machine"
)

func init() {
	ownPreparations["TestFleetUpdate"] = "test/check/need nft nftables" + nextPreparation
	ownPreparations["TestFleetRollback"] = ownPreparations["TestFleetUpdate"]
}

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

// remoteSite has machines that accept no connection from this computer.
type remoteSite struct {
	fleetOwner
	machines []*vm
	settings string
	admin    *admin
	port     int // of its centre
	trials   int // before the last power cut
}

// startRemoteSite gives the centre the given port and the next one.
func startRemoteSite(t *testing.T, count, port int) *remoteSite {
	s := &remoteSite{fleetOwner: fleetOwner{t, scratch(t)}, port: port}
	centreAddress := fmt.Sprint("192.0.2.1:", port)
	run(t, "mount", "-t", "tmpfs", "centre", s.dir) // on a full disk, the centre would trim the update
	centre := s.command("start", "--data", "data", "--roles", "kafka", "--clock", "trusted", "--kafka-listen", centreAddress, "--http-listen", fmt.Sprint("127.0.0.1:", port+1))
	check(t, centre.Start())
	t.Cleanup(func() { centre.Wait() })
	s.save("out", "user", "create", "owner", "--role", "admin", "--password-file", s.save("password", "backup", "keygen", "key"))
	s.save("out", "security", "enable", "--yes")
	s.save("out", "fleet", "init")
	link := s.save("link", "fleet", "add", "shop", "--centre", centreAddress, "--centre-ca", s.save("ca.pem", "cluster", "ca"), "--config", "interval=45s", "--json")

	toml := filepath.Join(s.dir, "machines.toml")
	run(t, "cairn-image", "config", "--machines", strconv.Itoa(count), toml)
	s.settings = open + run(t, "cat", toml)
	for range count {
		v := newVM(t, machine.Config{Disk: flashed(t, s.settings)})
		v.on()
		s.machines = append(s.machines, v)
	}
	s.machines[0].serves() // attempts to log in would slow the bootstrap down
	s.admin = s.machines[0].admin(s.settings)
	s.machines[0].use("-keep", "before")
	eventually(t, "link the site", func() error { _, err := s.admin.try("fleet", "link", link); return err })
	s.nft(`add table ip sitePORT
		add chain ip sitePORT out { type filter hook output priority 0; }
		add chain ip sitePORT in { type filter hook input priority 0; }
		add rule ip sitePORT out tcp sport PORT counter`)
	t.Cleanup(func() { _ = exec.Command("nft", fmt.Sprint("delete table ip site", port)).Run() })
	for _, v := range s.machines {
		s.nft("add rule ip sitePORT out ip daddr " + v.Address + " tcp flags == syn drop")
	}
	return s
}

// nft runs firewall commands in which PORT stands for the centre's port.
func (s *remoteSite) nft(commands string) string {
	return run(s.t, "nft", strings.ReplaceAll(commands, "PORT", strconv.Itoa(s.port)))
}

func (s *remoteSite) reported(text string) (count int) {
	for _, v := range s.machines {
		count += v.reported(text)
	}
	return count
}

const (
	installing = `msg="installing an update"`
	onTrial    = `msg="this version is on trial"`
)

func (s *remoteSite) cutPower() {
	s.trials += s.reported(onTrial)
	for _, v := range s.machines {
		check(s.t, v.Cut(nil))
	}
	for _, v := range s.machines {
		v.on()
	}
}

// until allows for a boot and a download.
func (s *remoteSite) until(what string, done func() bool) {
	s.t.Helper()
	for deadline := time.Now().Add(4 * timeout); !done(); time.Sleep(5 * pollPace) {
		if time.Now().After(deadline) {
			s.t.Fatalf("wait for %s: %s", what, s.output("fleet", "status", "shop"))
		}
	}
	s.t.Log(time.Now().Format(time.TimeOnly), what)
}

// update starts `cairn fleet update`. The ignored problems come from slow emulators and the power cuts.
func (s *remoteSite) update(file string) (wait func() string) {
	result := make(chan string, 1)
	go func() {
		result <- s.output("fleet", "update", file, "shop", "--rate", "1MiB", "--ignore", "fleet-node-omitted,boot-unclean")
	}()
	return func() string {
		out := <-result
		s.t.Log(out)
		return out
	}
}

// Two machines update through the centre, despite power cuts in the download and the installation.
func TestFleetUpdate(t *testing.T) {
	t.Parallel()
	file, s := built("next.update"), startRemoteSite(t, 2, 19092)
	info, err := os.Stat(file)
	check(t, err)
	share := func() float64 {
		sent, _ := strconv.ParseFloat(regexp.MustCompile(`bytes (\d+)`).FindStringSubmatch(s.nft("list table ip sitePORT"))[1], 64)
		return sent / float64(info.Size())
	}
	wait := s.update(file)
	s.until("half of the download", func() bool { return share() > 0.5 })
	s.cutPower()
	s.until("the installation", func() bool { return s.reported(installing) > 0 })
	s.cutPower()
	wantText(t, wait(), "kept at 1 of 1")
	s.awaitStatus(`next +2/2 .* update kept`)
	t.Logf("the centre has sent %.3f times the update's %d bytes", share(), info.Size())
	if trials := s.trials + s.reported(onTrial); share() > 1.1 || trials != 2 {
		t.Errorf("%d installations; want 2, and at most 1.1 times the bytes", trials)
	}
	s.nft("delete table ip sitePORT")
	s.machines[1].use("-find", "before")
}

// The firewall stands for a version whose TLS or routing is broken. The machine is idle for the
// 15 minutes of its trial, while TestFleetUpdate runs.
func TestFleetRollback(t *testing.T) {
	t.Parallel()
	file, s := built("next.update"), startRemoteSite(t, 1, 19094)
	wait := s.update(file)
	s.until("the trial", func() bool { return s.reported(onTrial) > 0 })
	s.nft("add rule ip sitePORT in iifname lan tcp dport PORT drop")
	s.until("the trial's end", func() bool { return s.reported("ed its trial") > 0 })
	s.nft("flush chain ip sitePORT in")
	wantText(t, wait(), "reverted", "rolled back", "cannot reach the centre")
	s.cutPower()
	bundle := run(t, "tar", "xzOf", s.save("bundle.tar.gz", "fleet", "diagnose", "shop", "--to", "-"))
	wantText(t, s.update(file)(), "reverted")
	wantText(t, bundle, "Linux version")
	for _, secret := range regexp.MustCompile(`(?m)^(?:password|.*secret) = "(.+)"`).FindAllStringSubmatch(s.settings, -1) {
		if strings.Contains(bundle, secret[1]) {
			t.Errorf("the support bundle has %s", secret[0])
		}
	}
	s.nft("delete table ip sitePORT")
	s.machines[0].use("-find", "before")
	if s.trials != 1 || s.reported(installing) > 0 {
		t.Error("the failed version was installed again")
	}

	// An admin may try it again. The node drives that too.
	wantText(t, s.admin.run("cluster", "update", file), "runs version next on 1 node")
	s.machines[0].await(installing)
}
