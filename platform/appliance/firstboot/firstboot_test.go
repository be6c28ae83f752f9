package firstboot

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// machine is a boot partition, a data partition and a node that records what it is sent.
type machine struct {
	Site
	root  string
	sent  []string
	wipes int
	cutAt int // the wipe in the middle of which the power fails
	node  error
}

func newMachine(t *testing.T, reference string) *machine {
	m := &machine{root: t.TempDir()}
	if err := os.CopyFS(m.root, fstest.MapFS{
		"boot/Site.toml.txt": {Data: []byte(reference)}, "boot/site.toml~": {Data: []byte("old")},
		"boot/SECRETS/anna.txt": {Data: []byte("hunter2")}, "boot/SECRETS/unused": {Data: []byte("x")}, "boot/kernel": {Data: []byte("k")},
	}); err != nil {
		t.Fatal(err)
	}
	m.Site = Site{Boot: m.root + "/boot", Kept: m.root + "/kept", Change: func(f func() error) error { return f() }, Wipe: m.wipe, Load: m.load}
	return m
}

func (m *machine) wipe(name string, size int) error {
	if m.wipes++; m.wipes == m.cutAt {
		panic(fmt.Sprint("power cut ", os.WriteFile(name, make([]byte, size/2), 0o600)))
	}
	return os.Remove(name)
}

func (m *machine) load(read ReadFile) (Send, error) {
	reference, _ := read(FileName, 100)
	secret, err := read(string(reference), 100)
	return func(_ context.Context, _ string, first bool) (string, error) {
		if m.node == nil {
			m.sent = append(m.sent, fmt.Sprintf("%s %v", secret, first))
		}
		return "", m.node
	}, err
}

func (m *machine) boot(first bool) (err error) {
	defer func() {
		if cut := recover(); cut != nil {
			err = fmt.Errorf("%v", cut)
		}
	}()
	if err = m.Take(first); err == nil && m.Pending() {
		_, err = m.Apply(context.Background(), "")
	}
	return err
}

func files(dir string) (names []string) {
	filepath.WalkDir(dir, func(_ string, e fs.DirEntry, _ error) error {
		if !e.IsDir() {
			names = append(names, e.Name())
		}
		return nil
	})
	return names
}

func (m *machine) wantFinished(t *testing.T, sent string) {
	t.Helper()
	if err := errors.Join(m.boot(false), m.boot(false)); err != nil || !slices.Equal(m.sent, []string{sent}) || !slices.Equal(files(m.root), []string{"kernel"}) {
		t.Fatalf("cut %d: error %v, sent %q, files %q", m.cutAt, err, m.sent, files(m.root))
	}
}

func TestPowerCutDuringEachWipe(t *testing.T) {
	for cut := 1; ; cut++ {
		m := newMachine(t, `secrets\anna`)
		m.cutAt = cut
		err := m.boot(true)
		if m.wantFinished(t, "hunter2 true"); err == nil {
			if m.wipes < 8 {
				t.Errorf("%d files were wiped, want the four originals and their copies", m.wipes)
			}
			return
		}
	}
}

func TestWrongFileStaysForCorrection(t *testing.T) {
	m := newMachine(t, "secrets/../kernel")
	if err := m.boot(true); err == nil || !strings.Contains(err.Error(), "folders") || m.Pending() || len(files(m.Boot)) != 5 {
		t.Fatalf("error %v, files %q", err, files(m.Boot))
	}
	os.WriteFile(m.Boot+"/Site.toml.txt", []byte("secrets/anna"), 0o600)
	m.wantFinished(t, "hunter2 true")
}

func TestSecretsLeaveTheBootPartitionBeforeTheNodeIsReady(t *testing.T) {
	m := newMachine(t, "secrets/anna")
	m.node = errors.New("no quorum")
	if err := m.boot(false); err != m.node || !m.Pending() || len(files(m.Boot)) != 1 {
		t.Fatalf("error %v, files %q", err, files(m.Boot))
	}
	m.node = nil
	m.wantFinished(t, "hunter2 false")
}
