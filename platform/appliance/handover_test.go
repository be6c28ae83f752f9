package appliance

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"cairn/platform/appliance/bundle"
	"cairn/platform/appliance/slot"
	"cairn/platform/appliance/status"
	"cairn/platform/appliance/update"
)

// bootPartitionWith returns a boot partition with the given entries of systemd-boot, and META.
func bootPartitionWith(t *testing.T, entries ...string) slot.Partition {
	t.Helper()
	meta, err := os.Create(filepath.Join(t.TempDir(), "meta"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = meta.Close() })
	p := slot.Partition{Root: t.TempDir(), Meta: meta}
	for _, name := range entries {
		if err := p.Write("EFI/Linux/"+name, strings.NewReader("kernel")); err != nil {
			t.Fatal(err)
		}
	}
	return p
}

func TestAVersionIsPermanentOnlyIfItBootsNext(t *testing.T) {
	for entries, permanent := range map[string]bool{
		"cairn-b.efi":                 true,
		"cairn-a+0.efi cairn-b.efi":   true,
		"cairn-b+0.efi":               true,  // there is nothing else to boot
		"cairn-a.efi cairn-b+0.efi":   false, // the fallback slot
		"cairn-a.efi cairn-b+2-1.efi": false, // a trial whose record is unreadable
	} {
		v := someMachine(t).versions
		if v.noteFallback(bootPartitionWith(t, strings.Fields(entries)...), slot.SystemdBoot{}, slot.B); (v.kept == nil) != permanent {
			t.Errorf("booted b of %s: permanent is %v, want %v", entries, v.kept == nil, permanent)
		}
	}
}

// An older release refuses a live journal. A trial that does not expect the node to serve would keep
// that release, and leave the machine without a node.
func TestAnUpdateMustServeUnlessTheJournalWasReplayed(t *testing.T) {
	restarts := make(chan os.Signal, 1)
	signal.Notify(restarts, syscall.SIGUSR1)
	defer signal.Stop(restarts)
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	var file bytes.Buffer
	kernel := []bundle.Source{{Name: "cairn.efi", Content: strings.NewReader("kernel")}}
	if err := bundle.Write(&file, bundle.Manifest{Version: "older", Board: "amd64"}, kernel, key); err != nil {
		t.Fatal(err)
	}
	m := someMachine(t)
	m.versions.owner = update.New(update.Config{
		Partition: bootPartitionWith(t, "cairn-b.efi"), Loader: slot.SystemdBoot{}, Booted: slot.B,
		Policy: bundle.Policy{Keys: []ed25519.PublicKey{key.Public().(ed25519.PublicKey)}, Board: "amd64", SizeMax: 1 << 20},
	})
	code, ran := 0, ""
	m.program.Run = func(_ context.Context, _ *status.Operations, args []string, _, _ io.Writer) int {
		ran = strings.Join(args, " ")
		return code
	}
	start := strings.Fields("start --data /d --config /c --secret-file /s")
	if m.handOver(start, io.Discard); ran != "" {
		t.Errorf("ran %q without an update", ran)
	}
	if err := m.versions.install(&file, slot.Health{Data: true}); err != nil {
		t.Fatal(err)
	}
	<-restarts
	check := func(when string, want bool) {
		if meta, err := m.versions.meta(); err != nil || meta.Trial.Before != (slot.Health{Data: true, Joined: want}) {
			t.Errorf("%s: the trial expects %+v, error %v", when, meta.Trial.Before, err)
		}
	}
	check("while the node runs", true)
	code = 1
	m.handOver(start, io.Discard)
	check("after a failed replay", true)
	code = 0
	m.handOver(start, io.Discard)
	check("after the replay", false)
	if want := "data replay --data /d --config /c"; ran != want {
		t.Errorf("ran %q, want %q", ran, want)
	}
}
