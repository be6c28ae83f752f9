package server

import (
	"slices"
	"testing"

	"cairn/engine/auth/policy"
)

func TestBannerNamesAProtocolOnce(t *testing.T) {
	var notice accessNotice
	for _, l := range [][2]string{{policy.Kafka, ":29092"}, {policy.Kafka, ":9092"}, {policy.Kafka, "127.0.0.1:9093"}, {policy.MQTT, ":1883"}} {
		notice.Listeners = append(notice.Listeners, policy.Listener{Port: policy.Port{Protocol: l[0]}, Address: l[1]})
	}
	if got, want := notice.protocols(false), []string{"Kafka on ports 29092 and 9092", "MQTT on port 1883"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
