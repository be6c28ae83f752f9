package policy

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

func randomPolicy(r *rand.Rand) Policy {
	if r.IntN(2) == 0 {
		return Policy{}
	}
	mode := func() Mode { return modes[1+r.IntN(3)] }
	return Policy{Authentication: mode(), TLS: mode(), ACLs: mode()}
}

// randomNode returns settings that an earlier release would accept.
func randomNode(r *rand.Rand) Node {
	n := Node{ACLs: RequiredIf(r.IntN(4) == 0)}
	for range 1 + r.IntN(5) {
		l := Listener{Address: []string{":1", "127.0.0.1:1"}[r.IntN(2)], Port: Port{Protocol: Protocols[r.IntN(len(Protocols))]}, Authentication: Off, TLS: Off}
		switch l.Service = l.Protocol; l.Protocol {
		case HTTP, SchemaRegistry:
			l.Service = HTTP
		case Kafka:
			l.Authentication = RequiredIf(r.IntN(2) == 0)
			l.TLS = l.Authentication
		default:
			l.Authentication = RequiredIf(r.IntN(2) == 0)
		}
		if l.Protocol == Kafka && r.IntN(2) == 0 {
			l.Declared = map[Mode]Declaration{Off: Plaintext, Required: Protected}[l.TLS]
		}
		n.Listeners = append(n.Listeners, l)
	}
	return n
}

func TestTheRuleNeverWeakensThePolicy(t *testing.T) {
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 0))
		a := Access{Policy: randomPolicy(r), Anonymous: Protocols[:r.IntN(3)]}
		port := randomNode(r).Listeners[0].Port
		remote := a.For(port, false)
		if a.For(port, true).Policy != a.Policy || remote.Union(a.Policy) != remote.Policy {
			t.Fatalf("seed %d: %+v gives %+v on %+v", seed, a, remote, port)
		}
		chosen := a.Opens(port.Protocol) || port.Declared != "" || (a.Policy.Active() && a.Policy.Union(Strictest()) != a.Policy.Final())
		if !chosen && remote.Policy != Strictest() {
			t.Fatalf("seed %d: without an explicit choice, %+v gives %+v on %+v", seed, a, remote, port)
		}
	}
}

// A migration changes nothing for the listeners that a node has, and waives nothing for the others.
func TestMigrationKeepsExactlyTheAccess(t *testing.T) {
	requires := func(n Node) (text string) {
		for _, l := range n.Listeners {
			text += fmt.Sprintln(l.Protocol, l.Authentication == Required, l.TLS == Required, l.ACLs == Required)
		}
		return text
	}
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 0))
		n, users := randomNode(r), r.IntN(2) == 0
		before := &Access{Policy: randomPolicy(r), Inherited: Unmigrated()}
		after := &Access{Policy: before.Policy, Inherited: n.Inheritable(before, users)}
		if was, is := requires(n.Under(before, users)), requires(n.Under(after, users)); was != is {
			t.Fatalf("seed %d: %+v required\n%sand now requires\n%s", seed, n, was, is)
		}
		for _, l := range n.Listeners {
			if l.OnNetwork() && (l.Declared != Plaintext || after.Inherited[l.Protocol] == Waiver{Administration: true}) {
				delete(after.Inherited, l.Protocol)
			}
		}
		if after.Inherited.OnNetwork() {
			t.Fatalf("seed %d: %+v has no use for the waivers %v", seed, n, after.Inherited)
		}
	}
}

func TestARefusalNamesTheRemedy(t *testing.T) {
	rule := new(Live).For(Port{Protocol: MQTT}, false)
	for encrypted, want := range map[bool]error{false: ErrPlaintext, true: ErrAnonymous} {
		if err := rule.Check(false, encrypted); !errors.Is(err, want) || !strings.Contains(err.Error(), `anonymous = "mqtt"`) {
			t.Errorf("encrypted %v: %v", encrypted, err)
		}
	}
}
