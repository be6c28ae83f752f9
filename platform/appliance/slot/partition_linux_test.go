package slot

import (
	"bytes"
	"crypto/sha256"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// An update on real files, as PID 1 does it.
func TestPartition(t *testing.T) {
	for _, c := range []struct {
		loader     Loader
		have, file string
		wants      []string
	}{
		{SystemdBoot{}, "EFI/Linux/cairn-a.efi", "", []string{"EFI/Linux/cairn-b.efi", "EFI/Linux/cairn-a+0.efi"}},
		{Tryboot{}, "cairn-a/kernel8.img", "kernel8.img", []string{"cairn-b/kernel8.img", "cairn-a/kernel8.img"}},
	} {
		f := make(metaMem, MetaSize)
		p := Partition{Root: t.TempDir(), Meta: f}
		config := "os_prefix=cairn-a/\n"
		for name, text := range map[string]string{c.have: "old", "config.txt": config, "tryboot.txt": config} {
			if err := p.Write(name, strings.NewReader(text)); err != nil {
				t.Fatal(err)
			}
		}
		machine := func(booted Slot) Machine {
			files, err := p.Files()
			if err != nil {
				t.Fatal(err)
			}
			meta, _ := Load(f) // none at first
			return Machine{Loader: c.loader, Files: files, Meta: meta, Booted: booted}
		}
		run := func(plan Plan) {
			t.Helper()
			if err := p.Run(plan.Steps); err != nil {
				t.Fatal(err)
			}
		}
		run(machine(A).Recover())
		u := Update{"2", 1}
		place, plan, err := machine(A).Prepare(u)
		if err != nil {
			t.Fatal(err)
		}
		run(plan)
		body := bytes.Repeat([]byte("new version"), 600_000)
		if err := p.Write(place+c.file, bytes.NewReader(body)); err != nil {
			t.Fatal(err)
		}
		if err := p.Check(place+c.file, int64(len(body)), sha256.Sum256(body)); err != nil {
			t.Fatal(err)
		}
		if err := p.Check(place+c.file, int64(len(body)), sha256.Sum256(body[1:])); err == nil {
			t.Fatal("a wrong checksum is accepted")
		}
		run(machine(A).Start(u, Health{}))
		run(machine(B).Keep())
		for _, name := range c.wants {
			if _, err := os.Stat(filepath.Join(p.Root, name)); err != nil {
				t.Error(err)
			}
		}
		if m := machine(B); m.Loader.States(m.Files)[B] != Proven || m.Meta.Good != B || m.Meta.Version != "2" {
			t.Errorf("%T: %+v", c.loader, m)
		}
	}
}
