package configs

import (
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"unicode"
)

// mixCase changes the letter case of the keys and table names of a file at random.
func mixCase(text string, random *rand.Rand) (mixed string) {
	for line := range strings.Lines(text) {
		key, _, _ := strings.Cut(line, "=")
		mixed += strings.Map(func(r rune) rune {
			if random.IntN(2) == 0 {
				return unicode.ToUpper(r)
			}
			return r
		}, key) + line[len(key):]
	}
	return mixed
}

func TestLetterCaseChangesNoEffect(t *testing.T) {
	effect := func(text string) []any {
		c := Defaults()
		if err := c.read(text); err != nil {
			t.Fatalf("%v in\n%s", err, text)
		}
		if err := c.Finish(); err != nil {
			t.Fatalf("%v in\n%s", err, text)
		}
		startup, err := c.KafkaStartup()
		c.Kafka = nil
		return []any{c, startup, err}
	}
	for _, text := range []string{
		"lan = true\nsecret-file = 's'\nkafka-listen = '127.0.0.1:1'\nhttp-listen = '127.0.0.1:2'\nlink-listen = '127.0.0.1:3'\n",
		"join = 'a:1,b:1'\nnode = 2\nroles = 'kafka'\nlinearizable-reads = true\n",
		"[kafka]\nlog.retention.hours = 4\n'listeners' = 'SSL://:1'\n'listener.name.ssl.ssl.client.auth' = 'required'\n",
	} {
		for seed := range uint64(20) {
			mixed := mixCase(text, rand.New(rand.NewPCG(seed, 0)))
			if got, want := effect(mixed), effect(text); !reflect.DeepEqual(got, want) {
				t.Fatalf("%s\nhas the effect %+v, want %+v", mixed, got, want)
			}
		}
	}
}

func TestKeysThatDifferInCaseOnly(t *testing.T) {
	for text, want := range map[string]string{
		"lan = true\nLAN = true":                                 "",
		"lan = true\nLAN = false":                                "LAN and lan are the same key",
		"[kafka]\nnum.partitions = 1\n'Num.Partitions' = 2":      "num.partitions is set twice",
		"[admin]\nname = 'a'\nName = 'b'":                        "admin.Name and admin.name are the same key",
		"[Network]\nnonsense = 1":                                "unknown setting",
		"[Admin]\nname = 'a'\npassword = '12345678'\nlan = true": "move it above the first table",
	} {
		if _, err := ForMachine([]byte(text)); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s\n%v, want %q", text, err, want)
		}
	}
}
