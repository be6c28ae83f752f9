package link

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"
)

// greetedOn is how many connections of a peer the link has taken.
func greetedOn(l *Link) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, in := range l.incoming {
		if in.greeted {
			n++
		}
	}
	return n
}

// Nodes of two ensembles exchange nothing but questions about who belongs where, whatever they
// believe about each other's addresses.
func TestEnsemblesDoNotMix(t *testing.T) {
	spaceA := &space{}
	a, b := begin(t, testConfig(1), spaceA), begin(t, testConfig(2), &space{})
	a.Handle(Broker, spaceA)
	a.peers, b.peers = Peers{2: {b.Listener().Address().String()}}, Peers{1: {a.Listener().Address().String()}}
	a.Start()
	b.Start()
	up(t, b, 1)
	a.SetEnsemble("one")
	b.Send(Raft, 1, []byte("before"), false) // a connection from before goes on while one of the two knows no id
	eventually(t, "the message comes", func() bool { return spaceA.see(func(r *space) bool { return len(r.got) == 1 }) })
	b.SetEnsemble("two")
	_ = b.Close()
	b = begin(t, testConfig(2), &space{})
	b.peers = Peers{1: {a.Listener().Address().String()}}
	b.SetEnsemble("two")
	b.Start()
	if _, err := b.Open(Raft, 1); !errors.Is(err, verdictEnsemble) {
		t.Fatalf("a connection of another ensemble: %v", err)
	}
	if err := b.Stream(Raft, 1, nil, 0, io.LimitReader(nil, 0)); !errors.Is(err, verdictEnsemble) {
		t.Fatalf("a stream of another ensemble: %v", err)
	}
	if response, err := b.Request(Raft, 1, []byte("who is there")); err != nil || len(response) == 0 {
		t.Fatalf("a question: %q, %v", response, err)
	}
	if response, err := b.Request(Broker, 1, []byte("delete the topic")); !errors.Is(err, verdictEnsemble) {
		t.Fatalf("a question to the broker of another ensemble: %q, %v", response, err)
	}
	b.SetEnsemble("one")
	up(t, b, 1)
	b.Send(Raft, 1, []byte("after"), false)
	eventually(t, "the message comes", func() bool {
		return spaceA.see(func(r *space) bool { return len(r.got) == 2 && r.got[1] == "2:after" })
	})
	a.SetEnsemble("three") // both have an id now, and they differ
	eventually(t, "the connections end", func() bool { return greetedOn(a) == 0 })
}

// A node that knows its ensemble takes nothing from one that does not, and the other way round:
// that one asks first.
func TestANodeWithoutAnEnsembleAsksFirst(t *testing.T) {
	l, _ := alone(t)
	knock := func(h hello) verdict {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.checkHello(&incoming{}, h, nil)
	}
	named, unnamed := urgentHello(7), urgentHello(8)
	named.ensemble = "one"
	if v := knock(named); v != verdictUnnamed {
		t.Errorf("with an id, at a node without: %v", v)
	}
	l.SetEnsemble("one")
	if v := knock(named); v != verdictOK {
		t.Errorf("with the same id: %v", v)
	}
	if v := knock(unnamed); v != verdictUnnamed {
		t.Errorf("without an id, at a node with one: %v", v)
	}
}

// Whoever connects and says nothing takes no place from the nodes of the cluster.
func TestSilentConnectionsBlockNoClient(t *testing.T) {
	spaceA := &space{}
	a := begin(t, testConfig(1), spaceA)
	a.peers = Peers{2: {"127.0.0.1:1"}}
	a.Start()
	stop := make(chan struct{})
	address := a.Listener().Address().String()
	ended := make(chan struct{})
	const unauthenticated = 256
	for range unauthenticated {
		go func() {
			defer func() { ended <- struct{}{} }()
			for {
				c, err := net.Dial("tcp", address)
				if err == nil {
					_, _ = io.Copy(io.Discard, c)
					_ = c.Close()
				}
				select {
				case <-stop:
					return
				case <-time.After(time.Millisecond):
				}
			}
		}()
	}
	defer func() {
		close(stop)
		_ = a.Close()
		for range unauthenticated {
			<-ended
		}
	}()
	eventually(t, "the strangers are there", func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		return len(a.incoming) >= unidentifiedMax
	})
	b := begin(t, testConfig(2), &space{})
	b.peers = Peers{1: {a.Listener().Address().String()}}
	b.Start()
	up(t, b, 1)
	eventually(t, "a message of a member comes through", func() bool {
		b.Send(Raft, 1, []byte("x"), true)
		return spaceA.see(func(r *space) bool { return len(r.got) > 0 })
	})
	lastHost := func() (turns uint64) {
		a.mu.Lock()
		defer a.mu.Unlock()
		silent := 0
		for _, in := range a.incoming {
			if !in.greeted {
				silent++
			}
			turns = max(turns, in.accepted.Sequence)
		}
		if silent > 2*unidentifiedMax { // those that had to go are ending
			t.Errorf("%d connections of strangers", silent)
		}
		return turns
	}
	before := lastHost()
	eventually(t, "many more strangers come", func() bool { return lastHost() > before+4*unidentifiedMax || t.Failed() })
	if spaceA.see(func(r *space) bool { return r.gone > 0 }) {
		t.Error("a member had to go for them")
	}
}
