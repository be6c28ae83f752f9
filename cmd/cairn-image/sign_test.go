package main

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxboron/go-uefi/authenticode"

	"cairn/cmd/cairn-image/disk"
	"cairn/cmd/cairn-image/fat"
	"cairn/cmd/cairn-image/internal/signing"
	"cairn/cmd/cairn-image/specimen"
)

func execute(args ...string) error {
	c := rootCommand()
	c.SetArgs(args)
	c.SetOut(io.Discard)
	return c.Execute()
}

func newSecureBootKey(t *testing.T) (file string, _ signing.Key) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "secure-boot.pem")
	if err := execute("secure-boot-key", file); err != nil {
		t.Fatal(err)
	}
	key, err := signing.Parse(signing.File{Name: file, Content: read(t, file)}, signing.File{}, "")
	if err != nil {
		t.Fatal(err)
	}
	return file, key
}

func TestSign(t *testing.T) {
	if testing.Short() {
		t.Skip("writes several images")
	}
	const loader = "EFI/BOOT/BOOTX64.EFI"
	image := filepath.Join(t.TempDir(), "cairn.img")
	err := writeFile(image, func(f *os.File) error {
		return disk.Write(f, disk.Layout{Version: "v2", Board: "amd64", Index: 7, Boot: []fat.File{
			{Name: unifiedName, Data: specimen.Stub(nil)}, {Name: loader, Data: specimen.Stub(nil)}, {Name: settingsName, Data: []byte("lan = true\n")},
		}})
	})
	oldFile, old := newSecureBootKey(t)
	nextFile, next := newSecureBootKey(t)
	for _, key := range []string{oldFile, nextFile, nextFile} {
		err = errors.Join(err, execute("sign", "--key", key, "--out", image, image))
	}
	_, layout, _, openErr := openImage(image)
	if err = errors.Join(err, openErr); err != nil {
		t.Fatal(err)
	}
	files := map[string][]byte{}
	for _, f := range layout.Boot {
		files[f.Name] = f.Data
	}
	for _, name := range []string{unifiedName, loader} {
		file, err := authenticode.Parse(bytes.NewReader(files[name]))
		if err != nil {
			t.Fatal(err)
		}
		signatures, _ := file.Signatures()
		byOld, _ := file.Verify(old.Certificate)
		if byNext, err := file.Verify(next.Certificate); !byOld || !byNext || len(signatures) != 2 {
			t.Errorf("%s has %d signatures; old key: %v, next key: %v, %v", name, len(signatures), byOld, byNext, err)
		}
	}
	for _, name := range []string{certificateName, enrolmentDir + "PK.auth", enrolmentDir + "KEK.auth", enrolmentDir + "db.auth"} {
		if !bytes.HasSuffix(files[name], next.Certificate.Raw) {
			t.Errorf("%s lacks the last key's certificate", name)
		}
	}
	if info, err := os.Stat(image); err != nil || info.Mode().Perm() != 0o600 || layout.Index != 7 || len(files) != 7 {
		t.Errorf("%+v, %v; rollback index %d, %d files", info, err, layout.Index, len(files))
	}
	if err := signImage(&disk.Layout{Board: "pi"}, next); err == nil || !strings.Contains(err.Error(), "UEFI") {
		t.Errorf("a Raspberry Pi: %v", err)
	}
}

func TestSecureBootKeyFiles(t *testing.T) {
	file, key := newSecureBootKey(t)
	if err := execute("secure-boot-key", file); err == nil {
		t.Error("the key was overwritten")
	}
	_, other := newSecureBootKey(t)
	whole := read(t, file)
	block, certificate := pem.Decode(whole)
	private := pem.EncodeToMemory(block)
	update := filepath.Join(t.TempDir(), "update.key")
	newKey(t, update, 1)
	utf16 := []byte{0xff, 0xfe}
	for _, b := range whole {
		utf16 = append(utf16, b, 0)
	}
	for name, c := range map[string]struct {
		key, certificate []byte
		refusal          string
	}{
		"two PEM files":     {private, certificate, ""},
		"DER certificate":   {private, key.Certificate.Raw, ""},
		"certificate first": {append(bytes.Clone(certificate), private...), nil, ""},
		"BOM and CRLF":      {append([]byte("\ufeff"), bytes.ReplaceAll(whole, []byte("\n"), []byte("\r\n"))...), nil, ""},
		"UTF-16":            {utf16, nil, ""},
		"DER key":           {block.Bytes, key.Certificate.Raw, ""},
		"indented":          {bytes.ReplaceAll(whole, []byte("\n"), []byte("\n  ")), nil, ""},
		"no line between":   {append(bytes.Clone(bytes.TrimSpace(private)), certificate...), nil, ""},
		"truncated":         {private[:900], certificate, "no matching END line"},
		"other text":        {[]byte("hello"), nil, "no private key"},
		"no certificate":    {private, nil, "--certificate"},
		"no key":            {certificate, nil, "no private key"},
		"empty":             {nil, nil, "is empty"},
		"other certificate": {private, other.Certificate.Raw, "certificate: no certificate matches"},
		"OpenSSH key":       {bytes.ReplaceAll(whole, []byte("PRIVATE KEY"), []byte("OPENSSH PRIVATE KEY")), nil, "is an OpenSSH key"},
		"update key":        {read(t, update), certificate, "not an RSA key"},
		"encrypted":         {bytes.ReplaceAll(whole, []byte("PRIVATE KEY"), []byte("ENCRYPTED PRIVATE KEY")), nil, "--password-file"},
	} {
		var second signing.File
		if c.certificate != nil {
			second = signing.File{Name: "certificate", Content: c.certificate}
		}
		got, err := signing.Parse(signing.File{Name: "key", Content: c.key}, second, "")
		if c.refusal == "" && (err != nil || !got.Certificate.Equal(key.Certificate)) || c.refusal != "" && (err == nil || !strings.Contains(err.Error(), c.refusal)) {
			t.Errorf("%s: got %v, want %q", name, err, c.refusal)
		}
	}
	if key.Certificate.SignatureAlgorithm != x509.SHA256WithRSA {
		t.Errorf("firmware may not support %v", key.Certificate.SignatureAlgorithm)
	}
}

// Windows exports a key as PKCS #12, with a password.
func TestEncryptedSecureBootKey(t *testing.T) {
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("needs openssl")
	}
	file, key := newSecureBootKey(t)
	password := file + ".password"
	if err := os.WriteFile(password, []byte("secret\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"pkcs12 -export", "pkcs8 -topk8"} {
		o := signOptions{key: file + ".encrypted", certificate: file}
		if out, err := exec.Command("openssl", append(strings.Fields(command), "-in", file, "-out", o.key, "-passout", "pass:secret")...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		if _, err := o.readKey(); err == nil || !strings.Contains(err.Error(), "--password-file") {
			t.Errorf("%s, without the password: %v", command, err)
		}
		o.passwordFile = password
		if got, err := o.readKey(); err != nil || !got.Certificate.Equal(key.Certificate) {
			t.Errorf("%s: %v", command, err)
		}
	}
}
