package main

import (
	"errors"
	"path/filepath"
	"testing"
)

func TestSettingsMustLetSomeClientIn(t *testing.T) {
	for text, want := range map[string]error{
		"lan = true":                     errNoLogin,
		"lan = true\nanonymous = 'mqtt'": nil,
		"lan = true\n[admin]\nname = 'anna'\npassword = 'a-test-password'": nil,
	} {
		name := filepath.Join(t.TempDir(), "cairn.toml")
		write(t, name, []byte(text))
		if _, err := readSettings(name); !errors.Is(err, want) {
			t.Errorf("%q: %v, want %v", text, err, want)
		}
	}
}
