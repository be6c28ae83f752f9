package listenerkeys

import (
	"strings"
	"testing"

	"cairn/engine/kafka/settings"
)

const fixtures = "../../../platform/keystore/testdata/"

func TestProblems(t *testing.T) {
	for _, c := range []struct{ advertised, setting, value, failure, warning string }{
		{advertised: "node-1"},
		{advertised: "192.0.2.7", warning: "does not cover the advertised host 192.0.2.7"},
		{setting: "ssl.keystore.location", value: fixtures + "client.pem ", failure: "serverAuth"},
		{setting: "ssl.cipher.suites", value: "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", failure: "no cipher suite"},
		{setting: "ssl.cipher.suites", value: "TLS_DHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", warning: "ignoring TLS_DHE_RSA"},
		{setting: "ssl.enabled.protocols", value: "TLSv1.2,TLSv1.1,TLSv1", warning: "ignoring TLSv1.1, TLSv1;"},
		{setting: "ssl.keystore.location", value: "", warning: "also set ssl.keystore.key"},
	} {
		values := map[string]string{"ssl.keystore.location": fixtures + "plain.pem", "ssl.enabled.protocols": "TLSv1.2", "ssl.keystore.certificate.chain": "x"}
		values[c.setting] = c.value
		s, err := Open(settings.Listener{Name: "SSL", Protocol: "SSL", AdvertisedHost: c.advertised}, values)
		if err != nil {
			t.Fatal(err)
		}
		failures, warnings := s.Problems()
		for _, pair := range [][2]string{{strings.Join(failures, "\n"), c.failure}, {strings.Join(warnings, "\n"), c.warning}} {
			if !strings.Contains(pair[0], pair[1]) || pair[1] == "" && pair[0] != "" {
				t.Errorf("%+v: got %q, want %q", c, pair[0], pair[1])
			}
		}
	}
}

func TestStoresAreReopenedOnlyOnChange(t *testing.T) {
	named := func(file string) map[string]string {
		return map[string]string{"ssl.keystore.location": fixtures + file}
	}
	s, err := Open(settings.Listener{Name: "SSL", Protocol: "SSL"}, named("plain.pem"))
	if err != nil {
		t.Fatal(err)
	}
	first := s.current.Load()
	if changed, err := s.refresh(named("plain.pem")); changed || err != nil || s.current.Load() != first {
		t.Errorf("without a change: %v, %v", changed, err)
	}
	if changed, err := s.refresh(named("missing.pem")); changed || err == nil || s.current.Load() != first {
		t.Errorf("a missing file: %v, %v", changed, err)
	}
	if s.CheckChange(named("short.pem")) == nil || s.CheckChange(named("negative.pem")) != nil {
		t.Error("only a key that works in a handshake may replace the current key")
	}
	if changed, err := s.refresh(named("negative.pem")); !changed || err != nil || !s.current.Load().Covers("negative") {
		t.Errorf("another file: %v, %v", changed, err)
	}
}
