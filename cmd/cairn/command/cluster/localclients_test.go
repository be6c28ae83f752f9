package cluster

import (
	"testing"

	"cairn/engine/auth/policy"
	"cairn/engine/control/security"
)

func TestLocalClientsAreWarnedOnlyIfAJoinAffectsThem(t *testing.T) {
	for name, c := range map[string]struct {
		address   string
		anonymous []string
		policy    policy.Policy
		want      bool
	}{
		"--lan":             {address: ":9092", want: true},
		"loopback":          {address: "127.0.0.1:9092"},
		"--anonymous=kafka": {address: ":9092", anonymous: []string{policy.Kafka}},
		"a policy":          {address: ":9092", policy: policy.Strictest()},
	} {
		listener := policy.Listener{Service: policy.Kafka, Port: policy.Port{Protocol: policy.Kafka}, Address: c.address}
		node := policy.Node{Listeners: []policy.Listener{listener}, Anonymous: c.anonymous}.Under(&policy.Access{Policy: c.policy}, false)
		if got := servesOnlyLoopbackAnonymously(security.Status{Policy: &c.policy, Nodes: []security.Node{{Node: node}}}); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
