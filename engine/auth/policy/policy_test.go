package policy

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"cairn/engine/base/limits"
)

func allPolicies() (list []Policy) {
	for _, a := range modes[1:] {
		for _, t := range modes[1:] {
			for _, c := range modes[1:] {
				list = append(list, Policy{Authentication: a, TLS: t, ACLs: c})
			}
		}
	}
	return list
}

func refusesMore(a, b Policy) bool {
	for _, authenticated := range []bool{false, true} {
		for _, encrypted := range []bool{false, true} {
			if a.Check(authenticated, encrypted) != nil && b.Check(authenticated, encrypted) == nil {
				return true
			}
		}
	}
	return a.ACLs == Required && b.ACLs != Required
}

func TestTransitionRefusesNoNewClientAndDropsNoKeptRequirement(t *testing.T) {
	for _, current := range append(allPolicies(), Policy{}) {
		for _, target := range allPolicies() {
			target = target.Final()
			next := current.Toward(target)
			if refusesMore(next, current) || next.Final() != target {
				t.Errorf("from %v toward %v: got %v", current, target, next)
			}
		}
		if next := current.Toward(Strictest()); refusesMore(current, next) {
			t.Errorf("a transition weakened %v to %v", current, next)
		}
	}
}

func TestUnionIsAtLeastAsStrictAsBoth(t *testing.T) {
	for _, a := range append(allPolicies(), Policy{}) {
		for _, b := range append(allPolicies(), Policy{}) {
			if u := a.Union(b); refusesMore(a, u) || refusesMore(b, u) || u != b.Union(a) || u.Exists() != (a.Exists() || b.Exists()) {
				t.Errorf("%v with %v: got %v", a, b, u)
			}
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{string(Disabled().Marshal()), "", "{}", "null", `{"authentication":"off","tls":"off","acls":"later"}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		p, err := Parse(data)
		if !p.Exists() || err != nil && p != Strictest() {
			t.Fatalf("%q does not fail closed: %v, %v", data, p, err)
		}
		if again, err := Parse(p.Marshal()); err != nil || again != p {
			t.Fatalf("%v became %v, %v", p, again, err)
		}
	})
}

func TestOpens(t *testing.T) {
	kafka := func(address string, secure bool) Listener {
		return Listener{Service: Kafka, Address: address, Authentication: RequiredIf(secure), TLS: RequiredIf(secure)}
	}
	node := func(acls Mode, listeners ...Listener) Node { return Node{Listeners: listeners, ACLs: acls} }
	secured, open := node(Required, kafka("127.0.0.1:9092", false), kafka(":9093", true)), node(Off, kafka(":9092", false))
	lenient := secured
	lenient.AllowEveryone = true
	all := []Protection{KafkaAuthentication, KafkaTLS, KafkaACLs}
	for name, c := range map[string]struct {
		joiner  Node
		members []Node
		policy  Policy
		want    []Protection
	}{
		"an open node":                 {open, []Node{secured, secured}, Policy{}, all},
		"the same settings":            {secured, []Node{secured}, Policy{}, nil},
		"a stricter node":              {secured, []Node{open}, Policy{}, nil},
		"a cluster that is open":       {open, []Node{secured, open}, Policy{}, nil},
		"no ACLs":                      {node(Off, kafka(":9093", true)), []Node{secured}, Policy{}, []Protection{KafkaACLs}},
		"allow.everyone":               {lenient, []Node{secured}, Policy{}, []Protection{KafkaDenyByDefault}},
		"an extra open listener":       {node(Required, kafka(":9092", false), kafka(":9093", true)), []Node{secured}, Policy{}, all[:2]},
		"a node on loopback":           {node(Off, kafka("[::1]:9092", false)), []Node{secured}, Policy{}, nil},
		"a cluster on loopback":        {node(Off, kafka("localhost:1", false)), []Node{node(Required, kafka("127.0.0.1:2", true))}, Policy{}, all},
		"a node without Kafka":         {node(Off), []Node{secured}, Policy{}, nil},
		"a member without Kafka":       {open, []Node{node(Off), secured}, Policy{}, all},
		"a member with unknown ACLs":   {open, []Node{node("", kafka(":9093", true))}, Policy{}, all[:2]},
		"under the policy":             {open, []Node{secured}, Strictest(), nil},
		"during a transition":          {open, []Node{secured}, Policy{}.Toward(Strictest()), all},
		"under a disabled policy":      {open, []Node{secured}, Disabled(), all},
		"under a policy that is laxer": {open, []Node{secured}, Policy{Authentication: Required, TLS: Off, ACLs: Off}, nil},
	} {
		if got := c.joiner.Under(&Access{Policy: c.policy}, true).Opens(c.members, c.policy); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestRecentClients(t *testing.T) {
	anonymous := Client{Identity: Identity{Address: "192.0.2.1", ID: "sensor"}, Since: time.Second}
	secured := Client{Identity: Identity{Address: "192.0.2.1", ID: "sensor", User: "anna", TLS: true}, Since: 3 * time.Second}
	var r Recent
	expect := func(what string, open []Client, now time.Duration, want string) {
		t.Helper()
		got := ""
		for _, c := range r.List(open, now) {
			got += fmt.Sprintf("[%s %d %d]", c.User, c.Connections, c.IdleSeconds)
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", what, got, want)
		}
	}
	r.Closed(anonymous, 2*time.Second)
	expect("a client that has left", nil, 12*time.Second, "[ 0 10]")
	expect("that client is back", []Client{anonymous, anonymous}, 12*time.Second, "[ 2 0]")
	expect("that client was reconfigured", []Client{secured}, 12*time.Second, "[anna 1 0]")
	r.Closed(anonymous, 4*time.Second)
	expect("a second program with the same ID", []Client{secured}, 12*time.Second, "[ 0 8][anna 1 0]")
	expect("long ago", nil, RecentTime+time.Minute, "")
	for i := range 2 * limits.RecentClientsMax {
		r.Closed(Client{Identity: Identity{ID: fmt.Sprintf("%04d", i)}}, time.Minute+time.Duration(i))
	}
	if list := r.List(nil, time.Hour); len(list) != limits.RecentClientsMax || list[0].ID != fmt.Sprintf("%04d", limits.RecentClientsMax) {
		t.Errorf("at the limit: %d clients, starting with %q", len(list), list[0].ID)
	}
}

// Every closed client connection calls Closed, also without a policy. With more clients than
// limits.RecentClientsMax, each call also searches for the entry to forget.
func BenchmarkRecentClosed(b *testing.B) {
	for _, count := range []int{10, 10 * limits.RecentClientsMax} {
		b.Run(fmt.Sprint(count, " clients"), func(b *testing.B) {
			clients := make([]Client, count)
			for i := range clients {
				clients[i].Identity = Identity{Service: Kafka, Address: "192.0.2.1", ID: fmt.Sprint("sensor-", i)}
			}
			var r Recent
			for i := 0; b.Loop(); i++ {
				r.Closed(clients[i%count], time.Duration(i))
			}
		})
	}
}
