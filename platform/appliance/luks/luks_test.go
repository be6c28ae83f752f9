package luks

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func formatted(t testing.TB, cipher string) (*os.File, *Header, []byte) {
	f, err := os.Create(filepath.Join(t.TempDir(), "partition"))
	must(t, err)
	t.Cleanup(func() { f.Close() })
	h, key := New([16]byte{1, 2, 3}, cipher)
	must(t, errors.Join(f.Truncate(2*DataOffset), h.Allow(f, key, "first")))
	return f, h, key
}

func TestCryptsetupAgrees(t *testing.T) {
	if _, err := os.Stat("/sbin/cryptsetup"); err != nil {
		t.Skip("cryptsetup is not installed")
	}
	for cipher := range keySizes {
		f, _, key := formatted(t, cipher)
		cryptsetup := func(passphrase string, args ...string) error {
			c := exec.Command("/sbin/cryptsetup", append(args, "--batch-mode", "--disable-locks", "--key-file", "-")...)
			c.Stdin = strings.NewReader(passphrase)
			if out, err := c.CombinedOutput(); err != nil {
				return errors.New(string(out))
			}
			return nil
		}
		dumped, added := f.Name()+".key", f.Name()+".added"
		must(t, cryptsetup("first", "luksDump", f.Name(), "--dump-volume-key", "--volume-key-file", dumped))
		if got, _ := os.ReadFile(dumped); !bytes.Equal(got, key) {
			t.Fatalf("%s: cryptsetup has another volume key", cipher)
		}
		must(t, os.WriteFile(added, []byte("the owner's"), 0o600))
		must(t, cryptsetup("first", "luksAddKey", f.Name(), added, "--pbkdf", "pbkdf2", "--pbkdf-force-iterations", "1000",
			"--keyslot-cipher", AES, "--keyslot-key-size", "512"))
		h, err := Read(f)
		must(t, err)
		must(t, errors.Join(h.Allow(f, key, "second"), h.RevokeOthers(f, "second")))
		for passphrase, want := range map[string]bool{"first": false, "second": true, "the owner's": true} {
			if err := cryptsetup(passphrase, "open", "--test-passphrase", f.Name()); (err == nil) != want {
				t.Errorf("%s, passphrase %q: %v", cipher, passphrase, err)
			}
		}
	}
}

func TestCorruptionIsRepaired(t *testing.T) {
	f, _, key := formatted(t, AES)
	for _, at := range []int64{0, CopySize + jsonAt, areaAt(0) + 999, jsonAt, CopySize, areaAt(1)} {
		must(t, WriteDurably(f, []byte("rust"), at))
		h, err := Read(f)
		must(t, err)
		must(t, errors.Join(h.Allow(f, key, "first"), h.RevokeOthers(f, "first")))
		h, err = Read(f)
		must(t, err)
		if got, err := h.Open(f, "first"); !bytes.Equal(got, key) || h.outdated != [2]bool{} {
			t.Fatalf("after damage at %d: %v, outdated copies %v", at, err, h.outdated)
		}
	}
}

// With this cipher, a machine that unlocks by itself would write its next records in plain.
func TestNullCipherIsRefused(t *testing.T) {
	f, h, _ := formatted(t, AES)
	h.meta.Segments["0"] = dataSegment("cipher_null-ecb")
	must(t, h.Write(f))
	if _, err := Read(f); err == nil || errors.Is(err, ErrNoHeader) {
		t.Errorf("got %v", err)
	}
}

func FuzzHeader(f *testing.F) {
	file, _, key := formatted(f, Adiantum)
	valid := make([]byte, CopySize)
	file.ReadAt(valid, 0)
	f.Add(bytes.TrimRight(valid[jsonAt:], "\x00"))
	f.Fuzz(func(t *testing.T, text []byte) {
		b := bytes.Clone(valid)
		clear(b[jsonAt:])
		copy(b[jsonAt:], text)
		copy(b[checksumAt:], checksum(b))
		if h, err := decode(b); err == nil {
			if got, err := h.Open(file, "first"); err == nil && !bytes.Equal(got, key) {
				t.Error("a changed header gives another key")
			}
		}
	})
}
