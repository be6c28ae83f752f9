package settings

import (
	"strings"
	"testing"
)

func TestRecoveryKeyIn(t *testing.T) {
	key := NewRecoveryKey()
	for _, file := range []string{
		"KEY", "Recovery key: KEY\r\n", "Recovery key:\nKEY", "# shop 3\nKEY\n", `encryption = { recovery-key = "KEY", tpm = true }`,
		"secret = 'OTHER'\n[encryption]\n# recovery-key = 'OTHER'\nrecovery-key = \"KEY\" # new\n",
	} {
		if got, err := RecoveryKeyIn(strings.NewReplacer("KEY", string(key), "OTHER", string(NewRecoveryKey())).Replace(file)); got != key {
			t.Errorf("%q: %v", file, err)
		}
	}
}
