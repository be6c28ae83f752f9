package tpm

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// bus records what passes between the program and the TPM.
type bus struct {
	io.Reader
	io.Writer
}

func (bus) Close() error { return nil }

// boot runs swtpm on a state directory during f, and then cuts its power.
func boot(t *testing.T, dir string, f func(Chip)) (traffic string) {
	if _, err := exec.LookPath("swtpm"); err != nil {
		t.Skip("swtpm is not installed")
	}
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_SEQPACKET, 0)
	own, other := os.NewFile(uintptr(pair[0]), "tpm"), os.NewFile(uintptr(pair[1]), "tpm")
	c := exec.Command("swtpm", "chardev", "--tpm2", "--fd", "3", "--tpmstate", "dir="+dir, "--flags", "not-need-init,startup-clear")
	c.ExtraFiles = []*os.File{other}
	if err = errors.Join(err, c.Start(), other.Close()); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _, _ = c.Process.Kill(), c.Wait(), own.Close() }()
	var seen strings.Builder
	f(func() (io.ReadWriteCloser, error) {
		return bus{io.TeeReader(own, &seen), io.MultiWriter(own, &seen)}, nil
	})
	return seen.String()
}

func TestSealing(t *testing.T) {
	key, dir := strings.Repeat("key ", 16), t.TempDir()
	var sealed *Sealed
	seal := func(c Chip, wantNew bool) {
		t.Helper()
		next, err := c.Seal([]byte(key), sealed)
		if err != nil || (next != sealed) != wantNew {
			t.Fatalf("sealed anew: %t, %v", next != sealed, err)
		}
		sealed = next
	}
	unseal := func(c Chip, want error) {
		t.Helper()
		if got, err := c.Unseal(sealed); !errors.Is(err, want) || (err == nil && string(got) != key) {
			t.Fatalf("got %q, %v, want %v", got, err, want)
		}
	}
	traffic := boot(t, dir, func(c Chip) { seal(c, true) })
	for range 8 { // swtpm locks other objects out after three power cuts
		traffic += boot(t, dir, func(c Chip) {
			unseal(c, nil)
			c.Bar()
			unseal(c, ErrChanged)
			seal(c, false)
		})
	}
	if strings.Contains(traffic, key) {
		t.Error("the key is visible on the bus")
	}
	boot(t, dir, func(c Chip) {
		c.extend(secureBootPCR)
		unseal(c, ErrChanged)
		c.Bar()
		seal(c, true)
	})
	boot(t, dir, func(c Chip) {
		c.extend(secureBootPCR)
		unseal(c, nil)
	})
	boot(t, t.TempDir(), func(c Chip) {
		c.extend(secureBootPCR)
		if _, err := c.Unseal(sealed); err == nil {
			t.Error("another TPM has unsealed the key")
		}
		seal(c, true)
	})
}
