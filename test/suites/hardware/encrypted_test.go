//go:build hardware

package hardware

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cairn/platform/appliance/gpt"
	"cairn/test/image/disk"
	"cairn/test/image/machine"
)

// shop is the owner's view of machines with one cairn.toml.
type shop struct {
	owner
	settings string
	// planted has texts that the machines store, by what they are.
	planted map[string]string
	rounds  []string
}

// newShop passes its flags to `cairn-image config`.
func newShop(t *testing.T, machines int, flags ...string) *shop {
	s := &shop{owner: owner{t, scratch(t)}}
	run(t, "cairn-image", append([]string{"config", "--machines", fmt.Sprint(machines), s.path("cairn.toml")}, flags...)...)
	s.settings = open + s.read("cairn.toml")
	s.planted = map[string]string{"join secret": setting(s.settings, "secret")}
	if key := setting(s.settings, "recovery-key"); key != "" {
		s.planted["recovery key"], s.planted["admin's password"] = key, setting(s.settings, "password")
		s.file("key", key)
	}
	return s
}

func (o owner) read(name string) string {
	text, err := os.ReadFile(o.path(name))
	check(o.t, err)
	return string(text)
}

func setting(file, key string) string {
	return append(regexp.MustCompile(`(?m)^\s*`+key+` = "(.*)"`).FindStringSubmatch(file), "", "")[1]
}

// machines returns machines that are off. By default, their CPU lacks AES. To boot faster, they have
// no firmware, and the memory for an uncompressed initramfs.
func (s *shop) machines(count int, more ...string) (all []*vm) {
	const commandLine = "console=ttyS0 loglevel=6 gpt panic=1 rootfstype=ramfs mitigations=off cryptomgr.notests " +
		"initcall_blacklist=tracer_init_tracefs,trace_eval_init,ftrace_check_for_weak_functions"
	run(s.t, "zstd", "-df", built("initrd-amd64"), "-o", s.path("initrd"))
	for range count {
		all = append(all, newVM(s.t, machine.Config{
			Disk: flashed(s.t, s.settings), More: more,
			Kernel: built("kernel-amd64"), Initrd: s.path("initrd"), CommandLine: commandLine, Memory: 512,
		}))
	}
	return all
}

// plant stores a record, a znode, a user and a secret of a service.
func (s *shop) plant(v *vm, a *admin) {
	s.planted["record"], s.planted["user"], s.planted["webhook's token"] = "card 4000-1234-5678-9010", "cashier-marianne", "token-5f1c9e27d4"
	s.planted["znode"], s.planted["CA"] = "recipe of the house", strings.Split(owner{s.t, v.dir}.read("ca.pem"), "\n")[2]
	run(s.t, "cairn", "topic", "create", "sales", "--partitions", "1", "--address", v.Address)
	run(s.t, "cairn", "produce", "sales", s.planted["record"], "--address", v.Address)
	run(s.t, "cairn", "zk", "create", "/recipe", s.planted["znode"], "--address", v.Address)
	create := []string{"CAIRN_PASSWORD_FILE=" + v.dir + "/password", built("cairn"), "user", "create", s.planted["user"]}
	run(s.t, "env", append(create, a.flags...)...) // here, --password-file is that of the new user
	a.run("notify", "add", "office", "--url", "http://"+machine.UnusedAddress+"/"+s.planted["webhook's token"])
}

// found returns which of the planted texts a disk has.
func (s *shop) found(d *disk.Disk) (names []string) {
	const step, overlap = 4 << 20, 4096
	buffer := make([]byte, step+overlap)
	for at := int64(0); at < d.Size(); at += step {
		b := buffer[:min(step+overlap, d.Size()-at)]
		_, err := d.ReadAt(b, at)
		check(s.t, err)
		for name, text := range s.planted {
			if !slices.Contains(names, name) && bytes.Contains(b, []byte(text)) {
				names = append(names, name)
			}
		}
	}
	return names
}

func (s *shop) wantHidden(d *disk.Disk) {
	s.t.Helper()
	if found := s.found(d); len(found) > 0 {
		s.t.Errorf("the raw disk reveals: %q", found)
	}
}

// write leaves acknowledged records and a znode, which verify reads.
func (s *shop) write(v *vm) {
	s.rounds = append(s.rounds, fmt.Sprint("round", len(s.rounds)))
	v.use("-keep", s.rounds[len(s.rounds)-1])
}

func (s *shop) verify(v *vm) {
	v.serves()
	for _, name := range s.rounds {
		v.use("-find", name)
	}
}

func (s *shop) unlock(v *vm, keyFile string) error {
	_, err := try(s.t, "cairn", "machine", "unlock", "--yes", "--http", v.Address, "--recovery-key-file", s.path(keyFile))
	return err
}

// awaitOutput repeats a command until its output or its error matches.
func (a *admin) awaitOutput(pattern string, args ...string) {
	a.t.Helper()
	eventually(a.t, "wait for "+pattern, func() error {
		if out, err := a.try(args...); !regexp.MustCompile(pattern).MatchString(fmt.Sprint(out, err)) {
			return fmt.Errorf("got %s %v", out, err)
		}
		return nil
	})
}

// login waits for the node first, because handshakes slow an emulated machine down.
func (s *shop) login(v *vm) *admin {
	v.serves()
	return v.admin(s.settings)
}

// at returns the same login for another machine.
func (a *admin) at(v *vm) *admin {
	return &admin{t: a.t, program: a.program, flags: append([]string{"--http", v.Address + ":9600"}, a.flags[2:]...)}
}

func (a *admin) nodeID() string {
	var e struct{ Node int }
	check(a.t, json.Unmarshal([]byte(a.run("cluster", "encryption", "--json")), &e))
	return fmt.Sprint(e.Node)
}

func cutAll(machines ...*vm) {
	for _, v := range machines {
		check(v.t, v.Cut(nil))
	}
}

// lastPartition returns a disk's data partition.
func lastPartition(t testing.TB, d *disk.Disk) *io.SectionReader {
	table, err := gpt.Read(d, d.Size()/gpt.SectorSize)
	check(t, err)
	p := table.Partitions[len(table.Partitions)-1]
	return io.NewSectionReader(d, p.Offset(), p.Size())
}

// putOnCard replaces the content of CAIRN-SETUP with one file, while the machine is off.
func (s *shop) putOnCard(d *disk.Disk, name, content string) {
	table, err := gpt.Read(d, d.Size()/gpt.SectorSize)
	check(s.t, err)
	p := table.Partitions[table.Index(gpt.SetupName)]
	volume := s.file("volume", string(gpt.SetupVolume(p.First)))
	check(s.t, os.Truncate(volume, p.Size()))
	run(s.t, "mcopy", "-i", volume, s.file("content", content), "::"+name)
	check(s.t, d.Overwrite(p.Offset(), []byte(s.read("volume"))))
}

// softwareTPM returns qemu's options, and the function that powers the chip before each start of qemu.
func softwareTPM(t *testing.T) (options []string, power func()) {
	dir := scratch(t)
	socket := filepath.Join(dir, "tpm")
	// The firmware hashes the kernel and the initramfs for each PCR bank, and the default is four.
	run(t, "swtpm_setup", "--tpm2", "--tpmstate", dir, "--pcr-banks", "sha256")
	stop := func() {}
	t.Cleanup(func() { stop() })
	options = []string{"-chardev", "socket,id=tpm,path=" + socket, "-tpmdev", "emulator,id=tpm,chardev=tpm", "-device", "tpm-tis,tpmdev=tpm"}
	return options, func() {
		stop()
		check(t, os.RemoveAll(socket))
		c := exec.Command("swtpm", "socket", "--tpm2", "--tpmstate", "dir="+dir, "--ctrl", "type=unixio,path="+socket)
		check(t, c.Start())
		stop = func() { _, _ = c.Process.Kill(), c.Wait() }
		eventually(t, "start swtpm", func() error { _, err := os.Stat(socket); return err })
	}
}
