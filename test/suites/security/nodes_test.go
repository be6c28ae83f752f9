//go:build security

package security

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"cairn/test/harness"
)

func TestMain(m *testing.M) {
	harness.Main(m, harness.Tool{Command: "ip", Package: "iproute2"}, harness.Tool{Command: "kcat", Package: "kcat"}, harness.Tool{Command: "curl", Package: "curl"},
		harness.Tool{Command: "openssl", Package: "openssl"}, harness.Tool{Command: "mosquitto_sub", Package: "mosquitto-clients"})
}

type cluster struct {
	*harness.Cluster
	t testing.TB
}

// startCluster starts a cluster whose commands are those of this build, whatever its nodes run.
func startCluster(t testing.TB, cfg harness.Config) *cluster {
	t.Helper()
	cfg.CLIBinary = harness.Binary(t)
	return &cluster{harness.StartCluster(t, cfg), t}
}

// scramLogin makes a Kafka client authenticate as a user from CreateUser.
func scramLogin(user string) kgo.Opt {
	return kgo.SASL(scram.Auth{User: user, Pass: harness.Password}.AsSha256Mechanism())
}
