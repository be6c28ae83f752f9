package configs

import (
	"strings"
	"testing"

	"cairn/platform/appliance/settings"
)

func TestStoredAndKeptSettings(t *testing.T) {
	old, current := string(settings.NewRecoveryKey()), string(settings.NewRecoveryKey())
	file := []byte("\ufeffSecret = '" + old + "'\r\nExpect = 3\r\njoin = ['a:9601']\r\n[Admin]\r\nname = 'a'\r\nPassword = 'a long one'\r\n")
	parse := func(text string, failed error) settings.Settings {
		s, err := ForMachine([]byte(text))
		if failed != nil || err != nil || strings.Contains(text, "a long one") {
			t.Fatal(text, failed, err)
		}
		return s
	}
	if s := parse(WithAdminHash(file, "h")); s.Admin != (settings.Admin{Name: "a", PasswordHash: "h"}) {
		t.Errorf("stored %+v", s.Admin)
	}
	for alone, want := range map[bool]string{true: "expect = 1", false: "Expect = 3"} {
		s := parse(AfterReset(file, settings.Reset{Secret: current, Alone: alone, Secure: true}))
		if s.Secret != current || s.Admin != (settings.Admin{Setup: true, Secure: true}) || !strings.Contains(string(s.Node), want) {
			t.Errorf("kept %+v with %s", s.Admin, s.Node)
		}
	}
}

func TestPort80RedirectsUnlessTheNodeNeedsIt(t *testing.T) {
	for file, want := range map[string]string{
		"": "", "lan = true": "9600", "http-listen = ':8080'": "8080", "http-listen = ':80'": "", "lan = true\nmqtt-listen = ':80'": "",
	} {
		if s, err := ForMachine([]byte(file)); err != nil || s.ConsolePort != want {
			t.Errorf("%q: got %q, %v, want %q", file, s.ConsolePort, err, want)
		}
	}
}
