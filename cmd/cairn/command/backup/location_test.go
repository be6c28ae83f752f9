package backup

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/command/backup/backupfile"
)

func TestSigningKeyFiles(t *testing.T) {
	dir, c := t.TempDir(), listCommand()
	for i, text := range []string{"\ufefffirst\r\n# a comment that is long enough\r\nshort\r\n the-second-key-0123456789 \r\n", "third\n"} {
		file := filepath.Join(dir, string(rune('a'+i)))
		os.WriteFile(file, []byte(text), 0o600)
		c.Flags().Set("signing-key-file", file)
	}
	r, err := repositoryOf(c, dir)
	if err != nil || !slices.Equal(r.SigningKeys, []string{"first", "the-second-key-0123456789", "third"}) {
		t.Errorf("got %+v (%v)", r, err)
	}
}

func TestTheKeyFileAloneRequiresSignatures(t *testing.T) {
	dir := t.TempDir()
	current, earlier := filepath.Join(dir, "current"), filepath.Join(dir, "earlier")
	secret := filepath.Join(dir, "secret")
	printed, _ := backupfile.GenerateKey(current, secret)
	backupfile.GenerateKey(earlier, "")
	text, _ := os.ReadFile(secret)
	generated := strings.TrimSpace(string(text))
	if info, err := os.Stat(secret); err != nil || info.Mode().Perm() != 0o600 || strings.Contains(printed, generated) {
		t.Fatalf("the signing key is not private: %q, %v, %v", printed, info, err)
	}
	for _, test := range []struct {
		flags []string
		want  string
	}{
		{[]string{"--identity", current}, generated},
		{[]string{"--identity", earlier, "--identity", current}, generated},
		{[]string{"--identity", earlier, "--signing-key-file", current}, generated},
		{[]string{"--identity", earlier, "--signing-key-file", secret}, generated},
		{[]string{"--identity", earlier}, ""},
		{[]string{"--identity", current, "--allow-unsigned"}, ""},
	} {
		c := &cobra.Command{}
		addRunFlags(c)
		c.Flags().StringArray("identity", nil, "")
		c.ParseFlags(test.flags)
		if s, err := openRuns(c, dir); err != nil || strings.Join(s.repository.SigningKeys, " ") != test.want {
			t.Errorf("%v: got %+v, %v", test.flags, s, err)
		}
	}
	public := filepath.Join(dir, "public")
	os.WriteFile(public, []byte(printed+"\n"), 0o600)
	for _, file := range []string{earlier, public} {
		if keys, err := backupfile.ReadSigningKeys(file); err == nil {
			t.Errorf("%s begins with the public key, but gives the signing keys %q", file, keys)
		}
	}
}

func TestDescribeRuns(t *testing.T) {
	for want, numbers := range map[string][]int64{"run 3": {3, 3}, "runs 1-3, 7, 9-10": {10, 9, 7, 3, 2, 1}} {
		if got := describeRuns(numbers); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
