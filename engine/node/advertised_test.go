package node

import (
	"crypto/tls"
	"slices"
	"strings"
	"testing"

	"cairn/engine/control/doctor"
)

// The node's certificate covers the advertised hosts, although clients do not send them in SNI. The
// node names its CAs when it requests a certificate, and `cairn doctor` reports missing OAuth keys.
func TestListenersBehindNAT(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t.TempDir())
	for name, value := range map[string]string{
		"listeners": "SASL_SSL://127.0.0.1:0,SSL://127.0.0.1:0", "advertised.listeners": "SASL_SSL://192.0.2.7:9093,SSL://Gateway:9094",
		"listener.name.sasl_ssl.ssl.client.auth": "requested", "ssl.truststore.location": "../../platform/keystore/testdata/ca.pem",
		"listener.name.sasl_ssl.sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url": "file://" + cfg.Data + "/missing.json",
	} {
		cfg.Kafka.Settings[name] = value
	}
	n := open(t, cfg)
	defer closeNode(t, n)
	var acceptable []byte
	conn, err := tls.Dial("tcp", n.Addresses()[KafkaLogin].String(), &tls.Config{
		InsecureSkipVerify: true, // the host names are verified below
		GetClientCertificate: func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			acceptable = slices.Concat(request.AcceptableCAs...)
			return &tls.Certificate{}, nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, host := range []string{"192.0.2.7", "gateway", "127.0.0.1"} {
		if err := conn.ConnectionState().PeerCertificates[0].VerifyHostname(host); err != nil {
			t.Error(err)
		}
	}
	if !strings.Contains(string(acceptable), "authority") {
		t.Errorf("the acceptable CAs are %q", acceptable)
	}
	findings := doctor.Diagnose(n.health.Facts())
	if !slices.ContainsFunc(findings, func(f doctor.Finding) bool { return f.Grade == doctor.Bad && strings.Contains(f.Text, "missing.json") }) {
		t.Errorf("%v", findings)
	}
}
