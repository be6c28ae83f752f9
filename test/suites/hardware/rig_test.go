//go:build hardware

package hardware

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"cairn/test/image/disk"
	"cairn/test/image/machine"
	"cairn/test/nodes/box"
)

const (
	// timeout is the limit of each wait. It allows for an emulated machine on a busy computer.
	timeout  = 6 * time.Minute
	pollPace = 200 * time.Millisecond
	gigabyte = 1 << 30
)

// open are settings with which Kafka and ZooKeeper clients need no login.
const open = "lan = true\nanonymous = ['kafka', 'zookeeper']\n"

// forEarlierRelease replaces open with the settings that had its effect before the network rule.
func forEarlierRelease(settings string) string {
	return strings.Replace(settings, open, "lan = true\nkafka-listen = \":9092\"\nzookeeper-listen = \":2181\"\n", 1)
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// scratch returns a new directory, which is kept if the run fails. Its path is short enough for
// Unix sockets.
func scratch(t testing.TB) string {
	t.Helper()
	name := strings.ReplaceAll(strings.TrimPrefix(t.Name(), "Test"), "/", "-")
	dir, err := os.MkdirTemp(work, name[:min(len(name), 24)]+".")
	check(t, err)
	return dir
}

// try runs a program of built, or else of PATH, and returns its output and its error output.
func try(t testing.TB, name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*timeout)
	defer cancel()
	if _, err := os.Stat(built(name)); err == nil {
		name = built(name)
	}
	var out, errs bytes.Buffer
	c := exec.CommandContext(ctx, name, args...)
	c.Stdout, c.Stderr = &out, &errs
	if err := c.Run(); err != nil {
		return out.String(), fmt.Errorf("%s %q: %w: %s%s", filepath.Base(name), args, err, &out, &errs)
	}
	return out.String(), nil
}

// run is try for a program that must succeed.
func run(t testing.TB, name string, args ...string) string {
	t.Helper()
	out, err := try(t, name, args...)
	check(t, err)
	return out
}

// eventually retries f until it succeeds.
func eventually(t testing.TB, what string, f func() error) {
	t.Helper()
	for deadline := time.Now().Add(timeout); ; time.Sleep(pollPace) {
		err := f()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: %v", what, err)
		}
	}
}

// flashedFile returns a copy of an image with settings as cairn.toml on its boot partition.
func flashedFile(t testing.TB, image, settings string) string {
	t.Helper()
	dir := scratch(t)
	file, toml := filepath.Join(dir, "image"), filepath.Join(dir, "cairn.toml")
	run(t, "cp", "--sparse=always", image, file)
	check(t, os.WriteFile(toml, []byte(settings), 0o600))
	run(t, "mcopy", "-i", file+"@@4M", toml, "::cairn.toml")
	return file
}

// diskOf returns a disk that begins with a file's content. The file is never changed.
func diskOf(t testing.TB, file string, size int64) *disk.Disk {
	t.Helper()
	f, err := os.Open(file)
	check(t, err)
	t.Cleanup(func() { _ = f.Close() })
	return disk.New(f, size)
}

// flashed returns a disk of 1 GB with the image of this run and with settings.
func flashed(t testing.TB, settings string) *disk.Disk {
	t.Helper()
	return diskOf(t, flashedFile(t, built("cairn-amd64.img"), settings), gigabyte)
}

// blank returns a disk that holds only zeros.
func blank(size int64) *disk.Disk { return disk.New(strings.NewReader(""), size) }

// usb attaches a disk as a USB stick, on a controller of its own.
func usb(name string, d *disk.Disk) *machine.Drive {
	return &machine.Drive{Name: name, Disk: d, Controller: "qemu-xhci,id=xhci-" + name, Device: "usb-storage,bus=xhci-" + name + ".0,serial=" + name}
}

// nvme attaches a disk as an NVMe drive whose serial number is its name.
func nvme(name string, d *disk.Disk) *machine.Drive {
	d.RestoreFUA = true
	return &machine.Drive{Name: name, Disk: d, Device: "nvme,serial=" + name}
}

// vm is a virtual machine that belongs to a test.
type vm struct {
	*machine.Machine
	t   testing.TB
	dir string
}

// newVM returns a machine that is off. By default it is an amd64 board with one CPU and 256 MB. Its
// power is cut when the test ends, and a test that has failed logs the end of the serial output.
func newVM(t testing.TB, cfg machine.Config) *vm {
	t.Helper()
	cfg.Board, cfg.Memory, cfg.Processors = cmp.Or(cfg.Board, "amd64"), cmp.Or(cfg.Memory, 256), cmp.Or(cfg.Processors, 1)
	if cfg.Board == "amd64" {
		// This CPU lacks AES-NI and AVX2, which QEMU emulates slowly. A later -cpu overrides it.
		cfg.More = append([]string{"-cpu", "Nehalem"}, cfg.More...)
	}
	cfg.Dir, cfg.LAN = scratch(t), lan
	m, err := machine.New(cfg)
	check(t, err)
	t.Cleanup(func() {
		_ = m.Cut(nil) // the test is over
		if t.Failed() && m.Serial != nil {
			lines := m.Serial.Lines()
			t.Logf("the end of %s/serial.log:\n%s", cfg.Dir, strings.Join(lines[max(0, len(lines)-40):], "\n"))
		}
	})
	return &vm{m, t, cfg.Dir}
}

// on switches the machine on, and does not wait.
func (v *vm) on() {
	v.t.Helper()
	check(v.t, v.On())
}

// await returns the first line of the serial output since on that contains a text.
func (v *vm) await(text string) string {
	v.t.Helper()
	ctx, cancel := context.WithTimeout(v.t.Context(), timeout)
	defer cancel()
	line, err := v.Serial.Await(ctx, text)
	check(v.t, err)
	return line
}

// reported counts the lines of the serial output since on that contain a text.
func (v *vm) reported(text string) (count int) {
	for _, line := range v.Serial.Lines() {
		if strings.Contains(line, text) {
			count++
		}
	}
	return count
}

// serves waits until the node is ready.
func (v *vm) serves() {
	v.t.Helper()
	eventually(v.t, "wait for the node", func() error {
		if !box.Ready(v.Address + ":9600") {
			return fmt.Errorf("%s is not ready", v.Address)
		}
		return nil
	})
}

// use has Kafka and ZooKeeper clients write and read. With "-keep", NAME they leave a topic and a
// znode, which "-find", NAME reads. The machine's settings must include open.
func (v *vm) use(more ...string) {
	v.t.Helper()
	run(v.t, "round", append([]string{"-kafka", v.Address + ":9092", "-zookeeper", v.Address + ":2181", "-patience", timeout.String()}, more...)...)
}

// off presses the power button and waits until the machine is off.
func (v *vm) off() {
	v.t.Helper()
	check(v.t, v.Monitor.Do("system_powerdown", nil))
	ctx, cancel := context.WithTimeout(v.t.Context(), timeout)
	defer cancel()
	check(v.t, v.Ended(ctx))
}

// managed returns settings for one machine with an admin. They include open and end in a table.
func managed(t testing.TB) string {
	t.Helper()
	file := filepath.Join(scratch(t), "cairn.toml")
	run(t, "cairn-image", "config", "--machines", "1", file)
	text, err := os.ReadFile(file)
	check(t, err)
	return open + string(text)
}

// admin runs the command line against one machine, as its first user.
type admin struct {
	t     testing.TB
	flags []string
	// program is the command line of a release, or empty for that of this build.
	program string
}

// admin waits until the admin of settings from managed can log in.
func (v *vm) admin(settings string) *admin {
	v.t.Helper()
	return v.adminWith("cairn", settings)
}

// adminWith is like admin, with another command line. That of this build manages no release before
// the previous one.
func (v *vm) adminWith(program, settings string) *admin {
	v.t.Helper()
	password := regexp.MustCompile(`(?m)^password = "(.*)"`).FindStringSubmatch(settings)
	if password == nil {
		v.t.Fatal("the settings have no admin")
	}
	file := func(name, content string) string {
		check(v.t, os.WriteFile(filepath.Join(v.dir, name), []byte(content), 0o600))
		return filepath.Join(v.dir, name)
	}
	var ca string
	eventually(v.t, "fetch the cluster's CA", func() (err error) {
		ca, err = try(v.t, program, "cluster", "ca", "--secret-file", file("cairn.toml", settings), "--node", v.Address)
		return err
	})
	a := &admin{t: v.t, program: program, flags: []string{"--http", v.Address + ":9600", "--ca", file("ca.pem", ca), "--user", "admin", "--password-file", file("password", password[1])}}
	eventually(v.t, "log in as admin", func() error {
		_, err := a.try("machine", "status")
		if err != nil {
			time.Sleep(time.Second) // failed logins are throttled
		}
		return err
	})
	return a
}

// try runs a cairn command, such as "machine", "status".
func (a *admin) try(args ...string) (string, error) {
	return try(a.t, cmp.Or(a.program, "cairn"), append(args[:len(args):len(args)], a.flags...)...)
}

// run is try for a command that must succeed.
func (a *admin) run(args ...string) string {
	a.t.Helper()
	out, err := a.try(args...)
	check(a.t, err)
	return out
}

// nextPreparation builds next.img and next.update, which have the version "next".
const nextPreparation = "\ntest/suites/image/next \"$1\""
