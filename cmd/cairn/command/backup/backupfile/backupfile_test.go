package backupfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"filippo.io/age"

	"cairn/engine/broker"
	"cairn/engine/ensemble/znode"
	"cairn/engine/storage/backup/envelope"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func noProgress(int64, float64) {}

// stream returns a backup as a node sends it. It spans several of age's chunks.
func stream() []byte {
	out, sum := []byte("cairnfb1"), uint32(0)
	add := func(b []byte) {
		sum = crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), b)
		out = binary.BigEndian.AppendUint32(append(out, b...), sum)
	}
	for _, frame := range []string{"H{}", "Z" + strings.Repeat("z", 150<<10), "E{}"} {
		add(binary.BigEndian.AppendUint32([]byte{frame[0]}, uint32(len(frame)-1)))
		add([]byte(frame[1:]))
	}
	return out
}

func save(name string, content []byte, e envelope.Encryption) error {
	out, err := Create(name, Keys{})
	if err != nil {
		return err
	}
	defer out.Discard()
	_, _, err = out.Save(bytes.NewReader(content), e, noProgress)
	return err
}

func verify(t *testing.T, name string, keys Keys) error {
	in, err := Open(name)
	must(t, err)
	defer in.Close()
	_, err = in.Verify(keys, noProgress)
	return err
}

// variants returns a text as different editors save it.
func variants(text string) map[string]string {
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(crlf)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	return map[string]string{
		"BOM": "\ufeff" + text, "CRLF": crlf, "UTF-16": string(wide), "trailing space": strings.ReplaceAll(text, "\n", " \n"), "no newline": strings.TrimSpace(text),
	}
}

// Otherwise a backup would be encrypted with a passphrase that its owner cannot type.
func TestAPassphraseInUTF16NeedsAByteOrderMark(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.WriteFile("passphrase", []byte("p\x00w\x00"), 0o600))
	if got, err := ReadPassphrase("passphrase"); err == nil {
		t.Errorf("got %q", got)
	}
}

func TestKeyFilesAsEditorsSaveThem(t *testing.T) {
	t.Chdir(t.TempDir())
	public, err := GenerateKey("key", "")
	must(t, err)
	if _, err := GenerateKey("key", ""); !errors.Is(err, os.ErrExist) {
		t.Fatalf("a key was overwritten: %v", err)
	}
	private, err := os.ReadFile("key")
	must(t, err)
	for name, text := range variants(string(private)) {
		must(t, os.WriteFile("private", []byte(text), 0o600))
		must(t, os.WriteFile("public", []byte(variants("# site\n" + public + "\n")[name]), 0o600))
		must(t, os.WriteFile("passphrase", []byte(variants("grüne Tür 2026\n")[name]), 0o600))
		e, err := WithRecipients(nil, []string{"public"})
		must(t, err)
		var keys Keys
		must(t, errors.Join(save("backup", stream(), e), keys.AddFile("private")))
		must(t, verify(t, "backup", keys))
		if got, err := ReadPassphrase("passphrase"); err != nil || got != "grüne Tür 2026" {
			t.Errorf("%s: passphrase %q, %v", name, got, err)
		}
	}
	if _, err := WithRecipients(nil, []string{"key"}); err == nil || strings.Contains(err.Error(), "AGE-SECRET") {
		t.Errorf("a private key as a recipient: %v", err)
	}
	if _, err := envelope.WithPassphrase("short"); err == nil {
		t.Error("a short passphrase was accepted")
	}
}

func TestDamagedFilesAreRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	public, err := GenerateKey("key", "")
	must(t, err)
	e, err := WithRecipients([]string{public}, nil)
	must(t, err)
	var keys Keys
	must(t, errors.Join(save("backup", stream(), e), keys.AddFile("key")))
	good, err := os.ReadFile("backup")
	must(t, err)
	damaged := [][]byte{append(bytes.Clone(good), 0)}
	for _, at := range []int{25, 100, 170, 70 << 10, len(good) - 1} {
		flipped := bytes.Clone(good)
		flipped[at] ^= 1
		damaged = append(damaged, flipped, good[:at])
	}
	for i, b := range damaged {
		must(t, os.WriteFile("damaged", b, 0o600))
		if err := verify(t, "damaged", keys); !errors.Is(err, broker.ErrDamagedBackup) && !errors.Is(err, envelope.ErrWrongKey) {
			t.Errorf("damage %d: %v", i, err)
		}
	}
}

func TestFilesOfSeveralBuffers(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	content := make([]byte, (writeBuffers+1)*writeBufferBytes+1)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content) // never fails
	for _, size := range []int{0, writeBufferBytes, len(content)} {
		f, err := os.Create(name)
		must(t, err)
		ahead, stop := newReadAhead(bytes.NewReader(content[:size]))
		w := newWriteBehind(f)
		_, err = io.Copy(w, ahead)
		stop()
		must(t, errors.Join(err, w.finish(), f.Close()))
		if got, _ := os.ReadFile(name); !bytes.Equal(got, content[:size]) {
			t.Errorf("a file of %d bytes differs from what was written, and has %d bytes", size, len(got))
		}
	}
	readOnly, err := os.Open(name)
	must(t, err)
	defer readOnly.Close()
	w := newWriteBehind(readOnly)
	if _, _ = w.Write(content[:1]); w.finish() == nil {
		t.Error("a failed write is not reported")
	}
}

func TestIncompleteBackupKeepsTheOldFile(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.WriteFile("backup", []byte("cairnfb1 old"), 0o600))
	whole := stream()
	if err := save("backup", whole[:len(whole)-1], envelope.Encryption{}); !errors.Is(err, broker.ErrDamagedBackup) {
		t.Errorf("saving a truncated backup: %v", err)
	}
	first, err := Create("backup", Keys{})
	must(t, err)
	second, err := Create("backup", Keys{})
	must(t, err)
	if _, _, err := first.Save(bytes.NewReader(whole), envelope.Encryption{}, noProgress); err == nil {
		t.Error("a backup renamed the temporary file of another one")
	}
	first.Discard()
	second.Discard()
	files, _ := os.ReadDir(".")
	if old, _ := os.ReadFile("backup"); string(old) != "cairnfb1 old" || len(files) != 1 {
		t.Errorf("the directory has %v, and the file has %d bytes", files, len(old))
	}
	if err := save(".", whole, envelope.Encryption{}); err == nil {
		t.Error("a directory was accepted")
	}
}

func TestBackupReplacesOnlyItsOwnKind(t *testing.T) {
	t.Chdir(t.TempDir())
	encrypted, err := envelope.WithPassphrase("a long passphrase")
	must(t, err)
	scopes := map[string]Scope{"notes": Foreign}
	must(t, os.WriteFile("notes", []byte("text"), 0o600))
	for suffix, e := range map[string]envelope.Encryption{"": {}, ".age": encrypted} {
		var znodes bytes.Buffer
		_, err := CopyZnodes(&znodes, strings.NewReader(znode.BackupMagic), e)
		must(t, errors.Join(err, os.WriteFile("znodes"+suffix, znodes.Bytes(), 0o600), save("full"+suffix, stream(), e)))
		scopes["znodes"+suffix], scopes["full"+suffix] = Znodes, Full
	}
	must(t, os.WriteFile("empty", nil, 0o600))
	for _, next := range []Scope{Full, Znodes} {
		for name, scope := range scopes {
			if err := CheckReplaceable(name, next); (err == nil) != (scope == next) {
				t.Errorf("%s over %s: %v", next, name, err)
			}
		}
		must(t, errors.Join(CheckReplaceable("empty", next), CheckReplaceable("missing", next)))
	}
}

func TestBackupReplacesNoOtherAgeFile(t *testing.T) {
	t.Chdir(t.TempDir())
	identity, err := age.GenerateX25519Identity()
	must(t, err)
	public, err := WithRecipients([]string{identity.Recipient().String()}, nil)
	must(t, err)
	passphrase, err := envelope.WithPassphrase("a long passphrase")
	must(t, err)
	otherPassphrase, err := envelope.WithPassphrase("another passphrase")
	must(t, err)
	var keys Keys
	must(t, keys.AddPassphrase("a long passphrase"))
	notes := []byte(strings.Repeat("notes\n", 20))
	for name, c := range map[string]struct {
		encryption envelope.Encryption
		content    []byte
		replaced   bool
	}{
		"backup for a key":        {public, stream(), true},
		"backup with passphrase":  {passphrase, stream(), true},
		"notes for the same key":  {envelope.Encryption{Recipients: []age.Recipient{identity.Recipient()}}, notes, false},
		"notes with passphrase":   {passphrase, notes, false},
		"with another passphrase": {otherPassphrase, notes, false},
	} {
		var file bytes.Buffer
		w, err := c.encryption.Writer(&file)
		must(t, err)
		_, err = w.Write(c.content)
		must(t, errors.Join(err, w.Close(), os.WriteFile(name, file.Bytes(), 0o600)))
		out, err := Create(name, keys)
		must(t, err)
		_, _, err = out.Save(bytes.NewReader(stream()), envelope.Encryption{}, noProgress)
		must(t, err)
		if kept, _ := os.ReadFile(out.Aside); bytes.Equal(kept, file.Bytes()) == c.replaced {
			t.Errorf("%s: %d bytes are kept as %q", name, len(kept), out.Aside)
		}
	}
}

// Verify reads and validates the whole backup.
func (in *Input) Verify(keys Keys, progress Progress) (broker.BackupSummary, error) {
	content, err := in.Content(keys, progress)
	if err != nil {
		return broker.BackupSummary{}, err
	}
	return broker.VerifyBackup(content, func(float64) {})
}
