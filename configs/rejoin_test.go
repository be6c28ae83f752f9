package configs

import (
	"fmt"
	"strings"
	"testing"

	"cairn/platform/appliance/settings"
)

func TestEncryptionSettings(t *testing.T) {
	key := string(settings.NewRecoveryKey())
	for file, want := range map[string]string{
		"[encryption]\nrecovery-key = 'KEY'\ntpm = true": "<nil>",
		"[encryption]":                                       "missing or mistyped",
		"[encryption]\ntpm = true":                           "missing or mistyped",
		"[encryption]\nrecovery-key = 'KEY0'":                "missing or mistyped",
		"[encryption]\nrecovery-key = KEY":                   "line 2",
		"[encryption]\nrecovery_key = 'KEY'":                 "recovery-key",
		"secret = 'KEY'\n[encryption]\nrecovery-key = 'KEY'": "must differ",
	} {
		s, err := ForMachine([]byte(strings.ReplaceAll(file, "KEY", key)))
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got+string(s.Node), key[:9]) {
			t.Errorf("%q: %v", file, err)
		}
	}
}

func TestWithoutMembership(t *testing.T) {
	got, err := WithoutMembership([]byte("Expect = 3\nsecret = 'x'\nwitness = true\n[admin]\nname = 'a'\n" +
		"[kafka]\nbroker.id = 2\n[[network.card]]\nname = 'eth0'\n"))
	if want := `witness = true [network] [[network.card]] name = "eth0"`; strings.Join(strings.Fields(got), " ") != want {
		t.Errorf("got %q, %v", got, err)
	}
}
