package update

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cairn/platform/appliance/bundle"
	"cairn/platform/appliance/slot"
)

var key = ed25519.NewKeyFromSeed(bytes.Repeat([]byte{1}, ed25519.SeedSize))

// machine is a directory as the boot partition, and a file as META.
func machine(t *testing.T) (cfg Config, names func() []string) {
	t.Helper()
	root := t.TempDir()
	meta, err := os.Create(filepath.Join(t.TempDir(), "meta"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = meta.Close() })
	cfg = Config{
		Partition: slot.Partition{Root: root, Meta: meta}, Loader: slot.SystemdBoot{}, Booted: slot.A,
		Running: slot.Update{Version: "1", Index: 2},
		Policy:  bundle.Policy{Keys: []ed25519.PublicKey{key.Public().(ed25519.PublicKey)}, Board: "amd64", SizeMax: 1 << 20},
	}
	if err := cfg.Partition.Write("EFI/Linux/cairn-a.efi", strings.NewReader("old")); err != nil {
		t.Fatal(err)
	}
	return cfg, func() (names []string) {
		files, err := cfg.Partition.Files()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range files {
			if name, ok := strings.CutPrefix(f.Name, "EFI/Linux/"); ok {
				names = append(names, name)
			}
		}
		return names
	}
}

func file(t *testing.T, index uint64, names ...string) []byte {
	t.Helper()
	var b bytes.Buffer
	var sources []bundle.Source
	for _, name := range names {
		sources = append(sources, bundle.Source{Name: name, Content: strings.NewReader("new version")})
	}
	if err := bundle.Write(&b, bundle.Manifest{Version: "2", Board: "amd64", Index: index}, sources, key); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestInstall(t *testing.T) {
	cfg, names := machine(t)
	owner := New(cfg)
	if p, err := owner.Recover(); err != nil || p.Restart {
		t.Fatal(p, err)
	}
	if err := owner.Note(func(m *slot.Meta) { m.Reset = true }); err != nil {
		t.Fatal(err)
	}
	good := file(t, 3, "cairn.efi")
	for name, c := range map[string]struct {
		source io.Reader
		want   error
	}{
		"older":     {bytes.NewReader(file(t, 1, "cairn.efi")), bundle.ErrOlder},
		"truncated": {bytes.NewReader(good[:len(good)-1]), bundle.ErrTruncated},
		"trailing":  {bytes.NewReader(append(bytes.Clone(good), 0)), bundle.ErrTrailing},
		"two files": {bytes.NewReader(file(t, 3, "a", "b")), bundle.ErrFormat},
	} {
		if p, err := owner.Install(c.source, slot.Health{}); !errors.Is(err, c.want) || p.Restart {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
		if got := names(); !slices.Equal(got, []string{"cairn-a.efi"}) {
			t.Errorf("%s leaves %v", name, got)
		}
	}
	if p, err := owner.Install(bytes.NewReader(good), slot.Health{}); err != nil || !p.Restart {
		t.Fatal(p, err)
	}
	if got := names(); !slices.Equal(got, []string{"cairn-a.efi", "cairn-b+3.efi"}) {
		t.Fatalf("installed: %v", got)
	}

	cfg.Booted, cfg.Running = slot.B, slot.Update{Version: "2", Index: 3}
	owner = New(cfg)
	if p, err := owner.Recover(); err != nil || p.Restart {
		t.Fatal(p, err)
	}
	if _, err := owner.Install(bytes.NewReader(good), slot.Health{}); !errors.Is(err, slot.ErrTrial) {
		t.Errorf("an update during a trial: %v", err)
	}
	if err := owner.Keep(); err != nil {
		t.Fatal(err)
	}
	meta, err := owner.Meta()
	if err != nil || meta.Good != slot.B || meta.Version != "2" || meta.Index != 3 || !meta.Reset {
		t.Fatalf("%+v, %v", meta, err)
	}
	if got := names(); !slices.Equal(got, []string{"cairn-a+0.efi", "cairn-b.efi"}) {
		t.Fatalf("kept: %v", got)
	}
}

func TestGoBack(t *testing.T) {
	cfg, names := machine(t)
	if _, err := New(cfg).Install(bytes.NewReader(file(t, 3, "cairn.efi")), slot.Health{}); err != nil {
		t.Fatal(err)
	}
	cfg.Booted = slot.B
	if p, err := New(cfg).GoBack("no network"); err != nil || !p.Restart {
		t.Fatal(p, err)
	}
	cfg.Booted = slot.A
	owner := New(cfg)
	if p, err := owner.Recover(); err != nil || p.Restart {
		t.Fatal(p, err)
	}
	meta, err := owner.Meta()
	if want := (slot.Failure{Version: "2", Why: "no network"}); err != nil || meta.Failure != want || meta.Trial.Slot != 0 {
		t.Fatalf("%+v, %v", meta, err)
	}
	if got := names(); !slices.Equal(got, []string{"cairn-a.efi", "cairn-b+0.efi"}) {
		t.Fatalf("went back: %v", got)
	}
}

func TestAnUpdateThatCannotBootIsRejected(t *testing.T) {
	cfg, names := machine(t)
	refused := errors.New("refused")
	cfg.Bootable = func(file string) error {
		if b, err := os.ReadFile(file); string(b) != "new version" {
			t.Errorf("%s has %q, %v", file, b, err)
		}
		return refused
	}
	owner := New(cfg)
	p, err := owner.Install(bytes.NewReader(file(t, 2, "cairn.efi")), slot.Health{})
	if meta, _ := owner.Meta(); !errors.Is(err, refused) || p.Restart || meta.Trial.Slot != 0 || !slices.Equal(names(), []string{"cairn-a.efi"}) {
		t.Errorf("got %v and %+v, with the files %v and %+v", err, p, names(), meta)
	}
}
