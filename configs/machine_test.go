package configs

import (
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"testing"

	"cairn/platform/appliance/settings"
	"cairn/platform/identity"
)

const machineSecret = "0000-0000-0000-0000-0000-0000-0000-0000-0000"

func TestForMachine(t *testing.T) {
	made, err := identity.NewSecret(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	secret := made.Text()
	const text = `
expect = 3
secret = "SECRET"

[admin]
name = "admin"
password = "a long one"

[network]
host-name = "press-3"
[[network.card]]
name = "eth0"
addresses = ["192.168.1.20/24"]
  [[network.card.vlan]]
  id = 20
  dhcp = false

[kafka]
log.retention.hours = 24
"compression.type" = "zstd"
`
	file := strings.Replace(text, "SECRET", secret, 1)
	for _, saved := range []string{file, "\ufeff" + file, strings.ReplaceAll(file, "\n", "\r\n"), strings.Replace(file, "secret =", "Secret  =", 1)} {
		s, err := ForMachine([]byte(saved))
		if err != nil {
			t.Fatal(err)
		}
		card := s.Network.Cards[0]
		if s.Secret != secret || s.Admin != (settings.Admin{Name: "admin", Password: "a long one"}) || s.Network.HostName != "press-3" ||
			!slices.Equal(card.Addresses, []string{"192.168.1.20/24"}) || card.VLANs[0].ID != 20 || *card.VLANs[0].DHCP {
			t.Errorf("%+v", s)
		}
		if without, err := ForMachine(s.WithoutAdmin); err != nil || without.Admin != (settings.Admin{}) || without.Secret != secret || string(without.Node) != string(s.Node) ||
			strings.Contains(string(s.WithoutAdmin), "a long one") {
			t.Errorf("without the admin: %s, %v", s.WithoutAdmin, err)
		}
		c := Defaults()
		if err := c.read(string(s.Node)); err != nil {
			t.Fatal(err)
		}
		kafka, err := c.KafkaSettings()
		if err != nil || !c.Lan || c.Expect != 3 || kafka["log.retention.hours"] != "24" || kafka["compression.type"] != "zstd" {
			t.Errorf("the node's part is\n%s\n%v", s.Node, err)
		}
		if strings.Contains(string(s.Node), secret) || strings.Contains(string(s.Node), "press-3") {
			t.Errorf("the node's part has what is the machine's:\n%s", s.Node)
		}
	}
	if s, err := ForMachine(nil); err != nil || len(s.Node) > 0 {
		t.Errorf("an empty file: %+v, %v", s, err)
	}
	if s, err := ForMachine([]byte("lan = false\nsecret = '" + secret + "'")); err != nil || strings.Contains(string(s.Node), "true") {
		t.Errorf("who wants no LAN: %s, %v", s.Node, err)
	}
}

// Each message names what is wrong, and none repeats a secret.
func TestForMachineRefuses(t *testing.T) {
	for text, want := range map[string]string{
		`secret = "` + machineSecret + `"`: "secret: ",
		`secret-file = "/etc/secret"`:      "set the join secret directly",
		`Data = "/mnt"`:                    "remove this setting",
		`lann = true`:                      `did you mean "lan"?`,
		`expect = 3`:                       "secret = ",
		"[network]\nhostname = 'a'":        `did you mean "network.host-name"?`,
		"[[network.card]]\nname = 'eth0'\nadresses = ['10.0.0.1/8']": `did you mean "network.card.addresses"?`,
		"[network]\nhost-name = 'a b'":                               `host-name "a b"`,
		"[admin]\nname = 'a'":                                        "both a name and a password",
		"[admin]\nname = 'a'\npassword = 'seven77'":                  "8 to 256",
		"[admin]\nname = 'a'\npassword = 'пароль-123'":               "Western European letters",
		"[admin]\nname = 'a'\npassword = hunter-two":                 "line 3: write admin.password in quotes",
		"secret = hunter":                                            "line 1: write secret in quotes",
		"lan = yes":                                                  "line 1",
		"kafka-listen = 'x'":                                         "kafka-listen",
		"lan = true\n# f\xfcr":                                       "line 2 is not valid UTF-8",
	} {
		_, err := ForMachine([]byte(text))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), machineSecret) || strings.Contains(err.Error(), "hunter") {
			t.Errorf("%s\n%v\nwant: %s", text, err, want)
		}
	}
}

func TestMachinePassesAnonymousToTheNode(t *testing.T) {
	for value, want := range map[string]int{"true": 5, "false": 0, `"mqtt"`: 1, `["mqtt", "kafka"]`: 2} {
		s, err := ForMachine([]byte("anonymous = " + value + "\n"))
		c := Defaults()
		if err := errors.Join(err, c.read(string(s.Node)), c.Finish()); err != nil || len(c.Anonymous) != want {
			t.Errorf("anonymous = %s opens %v, want %d protocols: %v", value, c.Anonymous, want, err)
		}
	}
	if _, err := ForMachine([]byte("anonymous = \"mqt\"\n")); err == nil {
		t.Error("an unknown protocol is accepted")
	}
}
