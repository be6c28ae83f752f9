package quota

import (
	"maps"
	"math"
	"math/rand/v2"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"
)

// The most special quota counts, and one for everybody is for each.
func TestWhichQuotaCounts(t *testing.T) {
	all := []Entity{ // as ClientQuotaManager lists them
		{User: Named("anna"), Client: Named("till")}, {User: Named("anna"), Client: Default}, {User: Named("anna")},
		{User: Default, Client: Named("till")}, {User: Default, Client: Default}, {User: Default},
		{Client: Named("till")}, {Client: Default},
	}
	var s Set
	for i, e := range all {
		s = s.With(e, Rates{Produce: float64(i + 1)})
	}
	for i, e := range all {
		if got := s.For(Produce, "anna", "till"); got.Rate != float64(i+1) {
			t.Errorf("%+v counts, want %+v", got, e)
		}
		if got := s.For(Fetch, "anna", "till"); got.Rate != 0 {
			t.Errorf("a quota of another kind counts: %+v", got)
		}
		s = s.With(e, nil)
	}
	if s.Len() != 0 {
		t.Errorf("%d are left", s.Len())
	}
	s = s.With(Entity{User: Default}, Rates{Fetch: 7}).With(Entity{Client: Named("x")}, Rates{Produce: 8})
	anna, bert := s.For(Fetch, "anna", "1"), s.For(Fetch, "bert", "1")
	if anna.Rate != 7 || anna == bert || anna != s.For(Fetch, "anna", "2") {
		t.Errorf("each user has a quota of its own for all its clients: %v %v", anna, bert)
	}
	if s.For(Produce, "anna", "x") != s.For(Produce, "bert", "x") {
		t.Error("a client id's quota is not shared by its users")
	}
	s = s.With(Entity{IP: Default}, Rates{Connections: 5}).With(Entity{IP: Named("192.0.2.7")}, Rates{Connections: 6})
	if a, b := s.ForAddress(netip.MustParseAddr("::ffff:192.0.2.7")), s.ForAddress(netip.MustParseAddr("192.0.2.8")); a.Rate != 6 || b.Rate != 5 {
		t.Errorf("%v %v", a, b)
	}
}

func TestEntities(t *testing.T) {
	for _, e := range []Entity{
		{User: Named("a&b=*/ü")}, {User: Default, Client: Named("*")}, {Client: Default}, {IP: Default}, {IP: Named("2001:db8::1")},
	} {
		if back, ok := ParseKey(e.Key()); !ok || back != e {
			t.Errorf("%+v is kept as %q, and read as %+v", e, e.Key(), back)
		}
	}
	for _, e := range []Entity{{}, {User: Named("")}, {IP: Named("till")}, {IP: Default, User: Default}} {
		if e.Check() == nil {
			t.Errorf("%+v is taken", e)
		}
	}
	for _, key := range []string{"", "&&", "=a", "=a&b&", "=%zz&&"} {
		if e, ok := ParseKey(key); ok {
			t.Errorf("%q is %+v", key, e)
		}
	}
	user, address := Entity{User: Default}, Entity{IP: Default}
	for _, bad := range []struct {
		e    Entity
		k    Kind
		rate float64
	}{{user, Connections, 1}, {address, Produce, 1}, {user, Fetch, 0}, {user, Fetch, -1}, {user, Fetch, 1.5}, {user, Request, math.NaN()}, {user, Mutation, math.Inf(1)}} {
		if bad.e.CheckRate(bad.k, bad.rate) == nil {
			t.Errorf("%+v is taken", bad)
		}
	}
	if user.CheckRate(Request, 12.5) != nil || address.CheckRate(Connections, 10) != nil {
		t.Error("a quota is refused")
	}
}

// Whoever waits as told, and asks for ten times the quota, gets the quota.
func TestClientsAreHeld(t *testing.T) {
	var m Meter
	l, r := Limit{Rate: 1000, Key: "x"}, rand.New(rand.NewPCG(1, 2))
	now, used := time.Duration(0), 0.0
	for now < time.Minute {
		amount := float64(1 + r.IntN(500))
		used += amount
		now += m.Charge(l, amount, now) + time.Duration(amount/10_000*float64(time.Second)) // it sends at ten times the rate
	}
	if rate := used / now.Seconds(); rate < 950 || rate > 1050 {
		t.Errorf("%.0f a second, want 1000", rate)
	}
	if w := m.Charge(Limit{Rate: 1000, Key: "y"}, 1, now); w != 0 {
		t.Errorf("another one waits %v", w)
	}
	if w := m.Charge(l, 1e12, now); w != time.Hour || m.Wait(l, now) != w {
		t.Errorf("one that has used far too much waits %v", w)
	}
	if w := m.Wait(Limit{Rate: 1e12, Key: "x"}, now+time.Second); w != 0 {
		t.Errorf("after a greater quota it still waits %v", w)
	}
}

func TestMeterForgets(t *testing.T) {
	var m Meter
	for i := range 10 * debtsMin {
		m.Charge(Limit{Rate: 10, Key: string(rune(i + 1))}, 1, time.Duration(i)*time.Millisecond)
	}
	if n := len(maps.Clone(m.debts)); n > 2*debtsMin {
		t.Errorf("%d are remembered", n)
	}
}

// A client may call itself something else, as long as may be, with each request.
func TestNamesTakeLittleMemory(t *testing.T) {
	var m Meter
	set := Set{}.With(Entity{Client: Default}, Rates{Produce: 1})
	for i := range 3 * debtsMax {
		m.Charge(set.For(Produce, "anna", strconv.Itoa(i)), 1e9, 0)
	}
	if n := len(m.debts); n > debtsMax {
		t.Errorf("%d clients that owe something are remembered, and may be %d", n, debtsMax)
	}
	long := strings.Repeat("x", 30_000)
	one, other := set.For(Produce, "anna", long), set.For(Produce, "anna", long+"y")
	if len(one.Key) > keyMax || one.Key == other.Key || one.Key != set.For(Produce, "bert", long).Key {
		t.Errorf("the key of a long name has %d bytes, and is that of another one: %v", len(one.Key), one.Key == other.Key)
	}
}

func TestEachSpellingOfAnAddressApplies(t *testing.T) {
	for spelling, client := range map[string]string{
		"2001:DB8::1": "2001:db8::1", "2001:db8:0:0:0:0:0:1": "2001:db8::1", "::ffff:192.0.2.1": "192.0.2.1", "fe80::1%eth0": "fe80::1",
	} {
		e := Entity{IP: Named(spelling)}
		s := Set{}.With(Entity{IP: Default}, Rates{Connections: 9}).With(e, Rates{Connections: 2})
		addr := netip.MustParseAddr(client)
		got := [...]float64{
			s.ForAddress(addr).Rate, s.ForAddress(addr.Prev()).Rate, s.With(e, nil).ForAddress(addr).Rate,
			s.With(Entity{IP: Named(client)}, Rates{Connections: 5}).ForAddress(addr).Rate,
		}
		if want := [...]float64{2, 9, 9, 5}; got != want {
			t.Errorf("%s: got %v, want %v", spelling, got, want)
		}
	}
}
