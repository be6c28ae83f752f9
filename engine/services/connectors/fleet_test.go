package connectors

import (
	"testing"

	"cairn/engine/api"
	"cairn/engine/services/connect"
)

func TestALinkWithATrustStoreFileMakesTheTrustIncomplete(t *testing.T) {
	of := func(config map[string]string) connect.Status {
		return connect.Status{Info: connect.Info{Config: config}}
	}
	plaintext := of(map[string]string{"bootstrap.servers": "centre:9092"})
	for key, want := range map[string]bool{"bootstrap.servers": true, "url": true, "listen": false} {
		var r api.FleetReport
		addConnectors(&r, []connect.Status{of(map[string]string{key: "centre", "ssl.truststore.location": "/ca.pem"}), plaintext})
		if r.TrustPartial != want {
			t.Errorf("with %s, partial is %v", key, r.TrustPartial)
		}
	}
}
