package configs

import (
	"strings"
	"testing"
)

func TestSharedSettingsOmitWhatIsOneMachines(t *testing.T) {
	got, err := SharedSettings([]byte("\ufeff" + strings.ReplaceAll(`Secret = "s"
expect = 3
mqtt-listen = [":1883", "0.0.0.0:8883"]
kafka-listen = "10.0.0.7:9092"
[admin]
password = "p"
[network]
host-name = "a"
time-servers = ["ntp"]
[[network.card]]
name = "eth0"
[kafka]
broker.rack = "r"
"num.partitions" = 3
[connector.x]
password = "p"
`, "\n", "\r\n")))
	const want = `mqtt-listen = [":1883", "0.0.0.0:8883"] [kafka] "num.partitions" = 3 [network] time-servers = ["ntp"]`
	if err != nil || strings.Join(strings.Fields(got), " ") != want {
		t.Errorf("got %q, %v", got, err)
	}
}
