package configs

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
)

func TestAnonymous(t *testing.T) {
	const all = "[http kafka mqtt schema-registry zookeeper]"
	for file, want := range map[string]string{
		"":                                       "[]",
		"anonymous = false":                      "[]",
		"anonymous = []":                         "[]",
		"anonymous = ''":                         "[]",
		"anonymous = true":                       all,
		"Anonymous = 'TRUE'":                     all,
		"anonymous = 'MQTT, kafka,'":             "[kafka mqtt]",
		"anonymous = ['mqtt', 'mqtt']":           "[mqtt]",
		"mqtt-login = 'optional'":                "[mqtt]",
		"anonymous = 'mqt'":                      `did you mean "mqtt"`,
		"anonymous = ['false', 'mqtt']":          "true, false or a list of protocols",
		"anonymous = 1":                          "want true, false or a list",
		"anonymous = 'no'":                       "true, false or a list of protocols",
		"[kafka]\nanonymous = true":              "move it above",
		"anonymous = ['link', 'administration']": "unknown protocol",
	} {
		c := Defaults()
		err := cmp.Or(c.read(file), c.Finish())
		if err == nil {
			_, err = c.KafkaSettings()
		}
		got := fmt.Sprint(c.Anonymous)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q gives %q, want %q", file, got, want)
		}
	}
}
