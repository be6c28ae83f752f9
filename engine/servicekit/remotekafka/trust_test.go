package remotekafka

import (
	"crypto/x509"
	"testing"

	"cairn/engine/auth/authority"
)

func TestTrustInFilesIsIncomplete(t *testing.T) {
	ca, _ := authority.New("cairn a")
	for key, want := range map[string]bool{"ssl.truststore.certificates": true, "ssl.truststore.location": false, "ssl.keystore.location": false} {
		if _, complete := TrustOf(map[string]string{"security.protocol": "SSL", key: string(ca.Certificate())}); complete != want {
			t.Errorf("with %s, complete is %v", key, complete)
		}
	}
	roots := x509.NewCertPool()
	before := hasClusterCA(roots)
	roots.AppendCertsFromPEM(ca.Certificate())
	if before || !hasClusterCA(roots) {
		t.Error("a cluster's CA is not recognized among the root CAs")
	}
}
