package link

import (
	"strings"
	"testing"
)

func with(key, value string) map[string]string {
	s := map[string]string{
		"site": "shop7", "bootstrap.servers": "a:1,b:2", "security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN", "sasl.username": "u", "sasl.password": "secret",
	}
	s[key] = value
	return s
}

func TestWrongSettingsAreNamed(t *testing.T) {
	for key, value := range map[string]string{
		"site": "a/b", "interval": "1500ms", "bootstrap.servers": "a", "sasl.password": "[hidden]", "tasks.max": "1", "intervall": "1m", "ssl.truststore.location": "ca.pem",
	} {
		if _, err := Type().ParseStored(with(key, value)); err == nil || !strings.HasPrefix(err.Error(), key+": ") {
			t.Errorf("%s=%s: %v", key, value, err)
		}
	}
}

func TestChangedComparesParsedValues(t *testing.T) {
	for _, c := range [][3]string{
		{"interval", "120s", ""}, {"bootstrap.servers", "a:1, b:2", ""}, {"security.protocol", "sasl_ssl", ""},
		{"interval", "1m", "interval"}, {"sasl.password", "other", "sasl.password"},
	} {
		before, _ := Type().ParseStored(with("site", "shop7"))
		after, err := Type().ParseStored(with(c[0], c[1]))
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(before.Differences(after), ","); got != c[2] {
			t.Errorf("%s=%s changes %q, want %q", c[0], c[1], got, c[2])
		}
	}
}
