package discovery

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
)

const testHost = "cairn-ab12.local."

var (
	testStart   = time.Unix(1_000_000, 0)
	nodeService = Service{Kind: "_cairn._tcp", Instance: "one", Port: 9601}
)

func testZone(address string, services ...Service) zone {
	link := []netip.Addr{netip.MustParseAddr(address)}
	return newZone(testHost, services, link, append(link, netip.MustParseAddr("198.51.100.1")))
}

// settled returns a responder whose announcements ended ten seconds before testStart.
func settled() *responder {
	r := &responder{}
	at := testStart.Add(-11 * time.Second)
	r.set(testZone("192.0.2.1", nodeService), at)
	r.due(at)
	r.due(at.Add(multicastPause))
	return r
}

func question(name string, kind uint16) query {
	m := new(dns.Msg).SetQuestion(name, kind)
	m.Id = 77
	return query{Msg: m, onLink: true, jitter: 30 * time.Millisecond}
}

// describe summarises messages as they arrive: the ID, the number of questions, and the type and TTL
// of each answer and additional record. A "!" is the cache-flush bit.
func describe(t testing.TB, messages []*dns.Msg) string {
	t.Helper()
	var words []string
	for _, sent := range messages {
		b, err := sent.Pack()
		m := new(dns.Msg)
		if err != nil || m.Unpack(b) != nil || !m.Response || !m.Authoritative {
			t.Fatalf("invalid response (%v): %v", err, sent)
		}
		words = append(words, fmt.Sprintf("id=%d questions=%d", m.Id, len(m.Question)))
		for i, rr := range slices.Concat(m.Answer, m.Extra) {
			if i == len(m.Answer) {
				words = append(words, "+")
			}
			h := rr.Header()
			words = append(words, fmt.Sprintf("%s/%d%s", dns.TypeToString[h.Rrtype], h.Ttl, strings.Repeat("!", int(h.Class>>15))))
		}
	}
	return strings.Join(words, " ")
}

func TestResponsesFollowRFC6762(t *testing.T) {
	const browse, ptr = "_Cairn._tcp.local.", "PTR/120 + SRV/120! TXT/120! A/120!"
	knows := func(ttl int) func(*query) {
		return func(q *query) {
			q.Answer = message(t, fmt.Sprintf("_cairn._tcp.local. %d PTR one._cairn._tcp.local.", ttl)).Answer
		}
	}
	wantsUnicast := func(q *query) { q.Question[0].Qclass |= topBit }
	for _, c := range []struct {
		what, name         string
		kind               uint16
		change             func(*query)
		after, delay       time.Duration // of the query since testStart, and of the multicast since the query
		unicast, multicast string
	}{
		{what: "shared record", name: browse, kind: dns.TypePTR, delay: 50 * time.Millisecond, multicast: "id=0 questions=0 " + ptr},
		{what: "unique record", name: testHost, kind: dns.TypeA, multicast: "id=0 questions=0 A/120!"},
		{what: "any type", name: "one._cairn._tcp.local.", kind: dns.TypeANY, multicast: "id=0 questions=0 TXT/120! SRV/120! + A/120!"},
		{what: "missing type", name: testHost, kind: dns.TypeAAAA, multicast: "id=0 questions=0 NSEC/120!"},
		{what: "service types", name: serviceTypes, kind: dns.TypePTR, delay: 50 * time.Millisecond, multicast: "id=0 questions=0 PTR/120"},
		{what: "missing type of a shared name", name: browse, kind: dns.TypeA},
		{what: "foreign name", name: "_http._tcp.local.", kind: dns.TypePTR},
		{what: "other class", name: testHost, kind: dns.TypeA, change: func(q *query) { q.Question[0].Qclass = dns.ClassCHAOS }},
		{what: "other opcode", name: testHost, kind: dns.TypeA, change: func(q *query) { q.Opcode = dns.OpcodeUpdate }},
		{what: "legacy", name: browse, kind: dns.TypePTR, change: func(q *query) { q.legacy = true }, unicast: "id=77 questions=1 PTR/10 + SRV/10 TXT/10 A/10"},
		{what: "legacy from another network", name: browse, kind: dns.TypePTR, change: func(q *query) { q.legacy, q.onLink = true, false }},
		{what: "unicast wanted", name: browse, kind: dns.TypePTR, change: wantsUnicast, unicast: "id=77 questions=0 " + ptr},
		{what: "unicast wanted, caches are old", name: testHost, kind: dns.TypeA, change: wantsUnicast, after: time.Minute, multicast: "id=0 questions=0 A/120!"},
		{what: "known answer", name: browse, kind: dns.TypePTR, change: knows(60)},
		{what: "old known answer", name: browse, kind: dns.TypePTR, change: knows(59), delay: 50 * time.Millisecond, multicast: "id=0 questions=0 " + ptr},
		{what: "truncated", name: browse, kind: dns.TypePTR, change: func(q *query) { q.Truncated = true }, delay: 430 * time.Millisecond, multicast: "id=0 questions=0 " + ptr},
	} {
		r, q, now := settled(), question(c.name, c.kind), testStart.Add(c.after)
		if c.change != nil {
			c.change(&q)
		}
		unicast := describe(t, r.receive(q, now))
		multicast, next := r.due(now)
		var delay time.Duration
		if !next.IsZero() {
			delay = next.Sub(now)
			multicast, _ = r.due(next)
		}
		if got := describe(t, multicast); unicast != c.unicast || got != c.multicast || delay != c.delay {
			t.Errorf("%s: unicast %q, multicast %q after %v; want %q, %q after %v", c.what, unicast, got, delay, c.unicast, c.multicast, c.delay)
		}
	}
}

func TestChangesAreAnnounced(t *testing.T) {
	r, now := &responder{}, testStart
	for _, step := range []struct {
		what               string
		zone               zone
		goodbye, announced string
	}{
		{"start", testZone("192.0.2.1", nodeService), "", "id=0 questions=0 PTR/120 PTR/120 A/120! TXT/120! SRV/120!"},
		{"no change", testZone("192.0.2.1", nodeService), "", ""},
		{"new address", testZone("192.0.2.9", nodeService), "", "id=0 questions=0 A/120! TXT/120!"},
		{"end", nil, "id=0 questions=0 PTR/0 A/0 TXT/0 SRV/0", ""},
	} {
		if got := describe(t, r.set(step.zone, now)); got != step.goodbye {
			t.Errorf("%s: goodbye %q, want %q", step.what, got, step.goodbye)
		}
		for i, want := range []string{step.announced, step.announced, ""} {
			messages, _ := r.due(now)
			if got := describe(t, messages); got != want {
				t.Errorf("%s, second %d: announced %q, want %q", step.what, i, got, want)
			}
			now = now.Add(time.Second)
		}
	}
}

func TestAddressRecordsAreThoseOfTheLink(t *testing.T) {
	r := settled()
	q := question("_cairn._tcp.local.", dns.TypePTR)
	q.legacy = true
	found := services(r.receive(q, testStart)[0], "_cairn._tcp", "", netip.Addr{})
	if len(found) != 1 || texts(found[0].Addresses) != "192.0.2.1" || found[0].Text["addresses"] != "192.0.2.1 198.51.100.1" {
		t.Errorf("found %+v", found)
	}
}

func TestLargeAnnouncementsAreSplit(t *testing.T) {
	var all []Service
	for i := range 8 {
		all = append(all, Service{Kind: fmt.Sprintf("_s%d._tcp", i), Instance: "one", Port: 1, Text: map[string]string{"long": strings.Repeat("x", 200)}})
	}
	r := &responder{}
	r.set(testZone("192.0.2.1", all...), testStart)
	messages, _ := r.due(testStart)
	responses := 0
	for _, m := range messages {
		if responses += len(m.Answer); m.Len() > responseBytesMax {
			t.Errorf("a message has %d bytes", m.Len())
		}
	}
	if want := 4*len(all) + 1; responses != want {
		t.Errorf("%d answers, want %d", responses, want)
	}
}

// Under any load of queries, a record is multicast at most once a second, and no query waits longer
// than that for its response.
func TestMulticastsAreRateLimited(t *testing.T) {
	requests := []query{question("_cairn._tcp.local.", dns.TypePTR), question(testHost, dns.TypeA), question("one._cairn._tcp.local.", dns.TypeSRV)}
	for seed := range uint64(20) {
		random, r := rand.New(rand.NewPCG(seed, 0)), settled()
		sent, requested := map[uint16]time.Time{}, map[uint16]time.Time{}
		for tick := range 1000 {
			now := testStart.Add(time.Duration(tick) * 10 * time.Millisecond)
			if q := requests[random.IntN(len(requests))]; random.Uint64N(1+5*seed) == 0 {
				r.receive(q, now)
				if kind := q.Question[0].Qtype; requested[kind].IsZero() {
					requested[kind] = now
				}
			}
			messages, _ := r.due(now)
			for _, m := range messages {
				for _, rr := range m.Answer {
					kind := rr.Header().Rrtype
					if now.Sub(sent[kind]) < multicastPause {
						t.Fatalf("seed %d: %v is multicast again after %v", seed, rr, now.Sub(sent[kind]))
					}
					sent[kind] = now
					delete(requested, kind)
				}
			}
			for kind, since := range requested {
				if now.Sub(since) > multicastPause {
					t.Fatalf("seed %d: no response to a query for %s", seed, dns.TypeToString[kind])
				}
			}
		}
	}
}

func TestAnswersASecondAreBounded(t *testing.T) {
	r := settled()
	foreign, ours := question("_http._tcp.local.", dns.TypePTR), question("_Cairn._tcp.local.", dns.TypePTR)
	foreign.legacy, ours.legacy = true, true
	responses := 0
	for range 2 * responsesMax {
		responses += len(r.receive(foreign, testStart)) + len(r.receive(ours, testStart))
	}
	if responses != responsesMax {
		t.Errorf("%d responses at once, want %d", responses, responsesMax)
	}
	if r.receive(ours, testStart.Add(time.Second)) == nil {
		t.Error("no response a second later")
	}
}

func FuzzResponder(f *testing.F) {
	for _, q := range []query{question("_cairn._tcp.local.", dns.TypePTR), question(testHost, dns.TypeANY)} {
		b, err := q.Pack()
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b, true)
		f.Add(b, false)
	}
	f.Fuzz(func(t *testing.T, b []byte, legacy bool) {
		m := new(dns.Msg)
		if m.Unpack(b) != nil {
			return
		}
		r := settled()
		if unicast := r.receive(query{Msg: m, legacy: legacy, onLink: true}, testStart); len(unicast) > 1 {
			t.Errorf("%d responses to one query", len(unicast))
		}
		multicast, next := r.due(testStart.Add(time.Second))
		if got := describe(t, multicast); !next.IsZero() || legacy && got != "" {
			t.Errorf("multicast %q, and more at %v", got, next)
		}
	})
}

func TestAnAliasHasTheHostsAddresses(t *testing.T) {
	z := newZone(testHost, []Service{{Kind: "_cairn._tcp", Instance: "a", Port: 1}}, []netip.Addr{netip.MustParseAddr("192.0.2.1")}, nil)
	for _, name := range []string{"press-3.local.", testHost} {
		z.addAlias(name, testHost)
		if a := z[keyFor(name, dns.TypeA)]; len(a) != 1 || a[0].Header().Name != name || z.match(dns.Question{Name: name, Qtype: dns.TypeAAAA, Qclass: dns.ClassINET}) == nil {
			t.Errorf("%s has %v", name, a)
		}
	}
}
