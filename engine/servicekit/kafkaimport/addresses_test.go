package kafkaimport

import (
	"cmp"
	"context"
	"strings"
	"testing"
)

func TestAnAdvertisedAddressOfTheSourceIsNamed(t *testing.T) {
	lookup := func(_ context.Context, host string) ([]string, error) {
		return []string{cmp.Or(map[string]string{"old.lan": "192.0.2.20"}[host], host)}, nil
	}
	for own, shared := range map[string]bool{
		"192.0.2.20:9092": true, "old.lan:9092": true, "Kafka:29092": true,
		"192.0.2.21:9092": false, "192.0.2.20:19092": false,
	} {
		got := addressWarnings(t.Context(), lookup, []string{"192.0.2.20:9092", "kafka:29092"}, []string{"192.0.2.22:9092", own})
		if strings.Contains(strings.Join(got, ""), "advertises "+own+", as") != shared || (len(got) > 0) != shared {
			t.Errorf("%s: got %q", own, got)
		}
	}
}
