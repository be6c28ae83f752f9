package bootstrap

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"cairn/engine/control/bootstrap/formation"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/vfs"
)

var seeds = flag.Uint64("seeds", 50, "how many foundings are tried")

// lan is machines that wait for each other under one scheduler.
type lan struct {
	t        *testing.T
	s        *mailbox.Scheduler
	machines map[string]*machine // by address
	lossy    bool
}

type machine struct {
	at  string
	fs  vfs.FS
	l   *Phase // nil while it is off
	set *formation.Set
}

func (n *lan) on(at string) *machine {
	m := n.machines[at]
	if m == nil {
		m = &machine{at: at, fs: vfs.NewMem()}
		if err := m.fs.MkdirAll("/data"); err != nil {
			n.t.Fatal(err)
		}
		n.machines[at] = m
	}
	began := n.s.Clock().Now().Mono
	var seed [32]byte
	copy(seed[:], fmt.Sprint(at, began))
	l, err := Open(Config{Dir: "/data", Expect: len(n.machines), Own: formation.Machine{Key: "key of " + at}, Port: 9601}, Deps{
		Own: func() string { // its network is there some seconds after it
			if n.s.Clock().Now().Mono < began+3*time.Second {
				return ""
			}
			return at
		},
		Runtime: n.s, FS: m.fs, Random: rand.NewChaCha8(seed), Log: observe.Discard().Log,
		Request: func(address string, request []byte, done func([]byte, error)) { n.carry(m, address, request, done) },
		Find: func(found func(string)) {
			for other := range n.machines {
				found(other) // itself too, as multicast does
			}
		},
		Done: func(o formation.Outcome, err error) {
			if err != nil || o.Founded == nil {
				n.t.Errorf("%s: %+v, %v", at, o, err)
			}
			m.set = o.Founded
		},
	})
	if err != nil {
		n.t.Fatal(err)
	}
	m.l = l
	return m
}

var errLost = errors.New("lost")

func (n *lan) carry(from *machine, to string, request []byte, done func([]byte, error)) {
	l := from.l
	n.s.Spawn("question", func() {}, func() {
		other := n.machines[to]
		if other == nil || other.l == nil || from.l != l && l != nil || n.lossy && n.s.Rand().IntN(10) < 3 {
			done(nil, errLost)
			return
		}
		other.l.HandleStatus(from.at[:len(from.at)-len(":9601")], request, func(response []byte) {
			n.s.Spawn("answer", func() {}, func() { done(response, nil) })
		})
	})
}

func (n *lan) off(m *machine) {
	m.l.Close()
	m.l = nil
}

// Machines found one cluster though questions are lost and machines are switched off and on, and
// what one has promised is on its disk before the others hear of it.
func TestMachinesFoundOneCluster(t *testing.T) {
	for seed := range *seeds {
		s := mailbox.NewScheduler(seed, clock.NewVirtual(time.Unix(0, 0)))
		n := &lan{t: t, s: s, machines: map[string]*machine{}, lossy: true}
		count := []int{1, 3, 5, 9}[seed%4]
		for i := range count {
			at := fmt.Sprintf("192.0.2.%d:9601", i+1)
			n.machines[at] = &machine{at: at, fs: vfs.NewMem()}
			if err := n.machines[at].fs.MkdirAll("/data"); err != nil {
				t.Fatal(err)
			}
		}
		var all []*machine
		for i := range count {
			all = append(all, n.on(fmt.Sprintf("192.0.2.%d:9601", i+1)))
			s.RunFor(time.Duration(s.Rand().IntN(1000)) * time.Millisecond)
		}
		for range s.Rand().IntN(6) {
			m := all[s.Rand().IntN(count)]
			s.RunFor(time.Duration(s.Rand().IntN(5000)) * time.Millisecond)
			n.off(m)
			s.RunFor(time.Duration(s.Rand().IntN(5000)) * time.Millisecond)
			n.on(m.at)
		}
		founded := func() bool {
			return !slices.ContainsFunc(all, func(m *machine) bool { return m.set == nil })
		}
		began := s.Clock().Now().Mono
		if !s.RunUntil(3*time.Minute, founded) {
			for _, m := range all {
				m.l.Waits(func(what string) { t.Logf("%s waits for %s", m.at, what) })
			}
			s.RunFor(time.Second)
			t.Fatalf("seed %d: %d machines found nothing", seed, count)
		}
		if took := s.Clock().Now().Mono - began; took > 90*time.Second {
			t.Errorf("seed %d: it took %v", seed, took)
		}
		for _, m := range all {
			if m.set.ID != all[0].set.ID || len(m.set.Machines) != count {
				t.Fatalf("seed %d: two clusters: %+v, %+v", seed, m.set, all[0].set)
			}
			kept, err := Read(m.fs, "/data")
			if err != nil || !kept.Begun || kept.Promised.ID != m.set.ID {
				t.Fatalf("seed %d: on disk is %+v, %v", seed, kept, err)
			}
			n.off(m)
		}
	}
}

// What comes from others is no reason to fail.
func TestAnswersToNonsense(t *testing.T) {
	s := mailbox.NewScheduler(1, clock.NewVirtual(time.Unix(0, 0)))
	n := &lan{t: t, s: s, machines: map[string]*machine{}}
	m := n.on("192.0.2.1:9601")
	defer n.off(m)
	for _, request := range []string{
		"", "{", "{}", `{"key":"k","port":-1}`, `{"key":"k","port":9601,"begun":true}`, `{"key":"k","port":9601,"refused":true}`,
		`{"key":"k","port":9601,"promised":{"id":"x"}}`, `{"key":"k","port":9601,"floor":18446744073709551615}`, `{"key":"k","port":1,"you":"here"}`,
		`{"key":"k","port":9601,"at":"not an address"}`, `{"key":"k","port":9601,"others":["nowhere","a:b:c"]}`,
	} {
		responded := false
		m.l.HandleStatus("192.0.2.9", []byte(request), func(b []byte) {
			responded = true
			var st formation.Status
			if b != nil && (json.Unmarshal(b, &st) != nil || st.Check() != nil) {
				t.Errorf("%s is answered with %s", request, b)
			}
		})
		s.RunFor(time.Second)
		if !responded {
			t.Errorf("%s is not answered", request)
		}
	}
}
