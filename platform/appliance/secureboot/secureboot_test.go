package secureboot

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// load returns the concatenation of files that testdata/make has written.
func load(t testing.TB, names ...string) (all []byte) {
	t.Helper()
	for _, name := range names {
		b, err := os.ReadFile(filepath.Join("testdata", name))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b...)
	}
	return all
}

func firmware(enforced byte, allowed, forbidden []byte) fstest.MapFS {
	variables := fstest.MapFS{}
	for name, value := range map[string][]byte{enforcedVariable: {enforced}, allowedVariable: allowed, forbiddenVariable: forbidden} {
		if value != nil {
			variables[name] = &fstest.MapFile{Data: append([]byte{0x27, 0, 0, 0}, value...)}
		}
	}
	return variables
}

// hashOfCertificate returns a list that revokes a certificate by its hash.
func hashOfCertificate(t *testing.T, list []byte) []byte {
	d, err := parseDatabase(list)
	if err != nil {
		t.Fatal(err)
	}
	const entryBytes = guidBytes + sha256.Size + 16 // with the time of revocation
	b := []byte(typeCertificateHash)
	for _, size := range []uint32{listHeaderBytes + entryBytes, 0, entryBytes} {
		b = binary.LittleEndian.AppendUint32(b, size)
	}
	sum := sha256.Sum256(d.certificates[0].RawTBSCertificate)
	return slices.Concat(b, make([]byte, guidBytes), sum[:], make([]byte, 16))
}

func TestCheckFile(t *testing.T) {
	plain, signed, both := load(t, "plain.efi"), load(t, "owner.efi"), load(t, "both.efi")
	owner, other, hash := load(t, "owner.esl"), load(t, "other.esl"), load(t, "hash.esl")
	forged := bytes.Clone(signed)
	forged[len(forged)-20] ^= 1
	for _, c := range []struct {
		name                     string
		file, allowed, forbidden []byte
		refusal                  string
	}{
		{"enrolled key", signed, load(t, "other.esl", "owner.esl"), nil, ""},
		{"enrolled issuer", signed, load(t, "ca.esl"), other, ""},
		{"first of two signatures", both, owner, nil, ""},
		{"second of two signatures", both, other, nil, ""},
		{"enrolled hash", plain, hash, nil, ""},
		{"unsigned", plain, owner, nil, "not signed"},
		{"other key", signed, other, nil, `"CN=owner", which is not enrolled`},
		{"nothing enrolled", signed, nil, nil, "not enrolled"},
		{"modified", bytes.Replace(signed, []byte("payload"), []byte("PAYLOAD"), 1), owner, nil, "does not match"},
		{"damaged signature", forged, owner, nil, "does not match"},
		{"revoked key", signed, owner, owner, "dbx"},
		{"revoked issuer", signed, owner, load(t, "ca.esl"), "dbx"},
		{"key revoked by hash", signed, owner, hashOfCertificate(t, owner), "dbx"},
		{"one of two keys revoked", both, owner, other, "dbx"},
		{"revoked file", signed, owner, hash, "dbx"},
		{"no executable", []byte("text"), owner, nil, "not an EFI executable"},
	} {
		name := filepath.Join(t.TempDir(), "cairn.efi")
		if err := os.WriteFile(name, c.file, 0o600); err != nil {
			t.Fatal(err)
		}
		err := CheckFile(firmware(1, c.allowed, c.forbidden), name)
		if c.refusal == "" && err != nil || c.refusal != "" && (!errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), c.refusal)) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.refusal)
		}
		if err := errors.Join(CheckFile(firmware(0, c.allowed, c.forbidden), name), CheckFile(fstest.MapFS{}, name)); err != nil {
			t.Errorf("%s, without Secure Boot: %v", c.name, err)
		}
	}
}

func FuzzDatabase(f *testing.F) {
	f.Add(load(f, "owner.esl", "hash.esl"))
	f.Fuzz(func(t *testing.T, b []byte) {
		d, _ := parseDatabase(b)
		for _, c := range d.certificates {
			if !bytes.Contains(b, c.Raw) || !d.covers(c) {
				t.Errorf("the database does not cover its certificate %s", c.Subject)
			}
		}
	})
}

func FuzzSignatures(f *testing.F) {
	file := load(f, "both.efi")
	e, err := readExecutable(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(file[bytes.Index(file, e.signatures[0])-certificateHeader:])
	f.Fuzz(func(t *testing.T, table []byte) {
		for _, blob := range splitTable(table) {
			if chain, err := signers(blob, e.hash); err == nil && (len(chain) == 0 || !bytes.Contains(blob, e.hash[:])) {
				t.Error("accepted a signature without a signer, or for another file")
			}
		}
	})
}
