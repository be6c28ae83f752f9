package doctor

import (
	"fmt"
	"strings"
	"testing"

	"cairn/engine/auth/policy"
)

func TestSecurityFindings(t *testing.T) {
	node := func(m policy.Mode) policy.Node {
		return policy.Node{ACLs: m, Listeners: []policy.Listener{{Service: policy.Kafka, Address: ":9092", Authentication: m, TLS: policy.Off}}}
	}
	secured, open := node(policy.Required), node(policy.Off)
	for _, c := range []struct {
		facts Security
		want  string
	}{
		{Security{Nodes: map[uint64]policy.Node{1: open, 2: open}, NodePort: policy.Off, Silent: []uint64{2}}, ""},
		{Security{Nodes: map[uint64]policy.Node{1: secured, 2: secured}, Policy: policy.Strictest(), NodePort: policy.Required}, ""},
		{
			Security{Nodes: map[uint64]policy.Node{1: secured, 2: open, 3: secured}},
			"bad the nodes differ in security: unlike nodes 1, 3, node 2 does not require authentication on all Kafka listeners, or enforce Kafka ACLs; run `cairn security enable`",
		},
		{Security{Policy: policy.Strictest(), Silent: []uint64{2}}, "bad node 2 does not confirm the security policy"},
		{Security{Policy: policy.Strictest(), NoAdmin: true}, "bad the cluster has a security policy but no admin"},
		{Security{Policy: policy.Strictest(), NodePort: policy.Off}, "bad the port for traffic between nodes is unauthenticated"},
		{Security{Policy: policy.Policy{}.Toward(policy.Strictest())}, "note the security policy is in its transition period"},
	} {
		got := c.facts.Findings()
		if c.want == "" && len(got) != 0 || c.want != "" && (len(got) != 1 || !strings.HasPrefix(fmt.Sprint(got[0].Grade, " ", got[0].Text), c.want)) {
			t.Errorf("got %v, want %q", got, c.want)
		}
	}
}
