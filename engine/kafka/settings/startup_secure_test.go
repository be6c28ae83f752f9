package settings

import "testing"

// The listener that secret-file and lan select is known to the other settings by its name.
func TestSettingsReferToTheSecureListener(t *testing.T) {
	for _, c := range []struct {
		name, value, host string
		certificateLogin  bool
	}{
		{"advertised.listeners", "SASL_SSL://edge.example:19092", "edge.example", true},
		{"advertised.listeners", "plaintext://edge.example:19092", "edge.example", true},
		{"sasl.enabled.mechanisms", "PLAIN", "", true},
		{"listener.name.sasl_ssl.ssl.client.auth", "required", "", false},
	} {
		got, err := Startup{Listen: ":9092", Secure: true, Strict: true, Settings: map[string]string{c.name: c.value}}.Resolve()
		if err != nil || len(got.Listeners) != 1 {
			t.Fatalf("%s = %s: %v, %v", c.name, c.value, got.Listeners, err)
		}
		l := got.Listeners[0]
		if l.Protocol != "SASL_SSL" || l.Listen != ":9092" || l.AdvertisedHost != c.host || l.CertificateLogin != c.certificateLogin || got.Settings["listeners"] != "SASL_SSL://:9092" {
			t.Errorf("%s = %s: %+v", c.name, c.value, l)
		}
	}
}

func TestKafkaAdvertiseAppliesToTheSecureListener(t *testing.T) {
	got, err := Startup{Listen: ":9092", Secure: true, Strict: true, AdvertisedHost: "host.lan", AdvertisedPort: 19092}.Resolve()
	if err != nil || got.Listeners[0].AdvertisedHost != "host.lan" || len(got.Ignored) > 0 {
		t.Fatalf("%+v, %v", got, err)
	}
}
