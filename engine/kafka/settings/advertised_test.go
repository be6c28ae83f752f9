package settings

import (
	"slices"
	"strings"
	"testing"
)

func TestAdvertisedHosts(t *testing.T) {
	got := AdvertisedHosts(map[string]string{"listeners": "PLAINTEXT://:9092,SSL://node1:9093", "advertised.listeners": "SSL://[2001:db8::7]:19093"})
	if want := []string{"2001:db8::7", "node1"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	if got = AdvertisedHosts(map[string]string{"advertised.listeners": "SASL_SSL://gateway:19092"}); !slices.Equal(got, []string{"gateway"}) {
		t.Errorf("without listeners: %q", got)
	}
}

func TestKafkaAdvertiseWithoutEffectIsReported(t *testing.T) {
	for listeners, want := range map[string]bool{"SASL_SSL://:9093": true, "SASL_SSL://:9093,PLAINTEXT://:9092": false} {
		r, err := Startup{Listen: ":9092", AdvertisedHost: "gateway", AdvertisedPort: 19093, Strict: true, Settings: map[string]string{"listeners": listeners}}.Resolve()
		reported := slices.ContainsFunc(r.Ignored, func(u IgnoredSetting) bool { return strings.Contains(u.Why, "SASL_SSL://gateway:19093") })
		if err != nil || reported != want {
			t.Errorf("%s: %+v, %v", listeners, r.Ignored, err)
		}
	}
}
