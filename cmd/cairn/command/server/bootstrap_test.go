package server

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"cairn/cmd/cairn/cli/joining"
	"cairn/platform/identity"
)

// A secret may lie in a file of its own, or in the cairn.toml of a flashed machine.
func TestSecretFiles(t *testing.T) {
	made, err := identity.NewSecret(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	secret := made.Text()
	wide := string([]byte{0xff, 0xfe})
	for _, c := range utf16.Encode([]rune(secret + "\r\n")) {
		wide += string([]byte{byte(c), byte(c >> 8)})
	}
	for _, text := range []string{
		secret, "# the shop's\n\n" + secret + "\n", wide,
		"lan = true\nsecret = \"" + secret + "\" # of the shop\n[admin]\npassword = \"x\"\n", "\"Secret\"='" + strings.ToUpper(secret) + "'",
	} {
		name := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := joining.SecretIn(name); err != nil || got.Text() != secret {
			t.Errorf("%q: %v", text, err)
		}
	}
}
