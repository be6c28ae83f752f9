package node

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/control/accounts"
	"cairn/engine/control/cluster"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/platform/identity"
)

func (s *servers) manager(id uint64) *cluster.Manager { return s.nodes[id].cluster }

// again opens a node that has another place, as its process does.
func (s *servers) again(id uint64) {
	s.t.Helper()
	s.eventually("the node is to start anew", func() bool { return errors.Is(s.nodes[id].Failed(), ErrMembershipChanged) })
	if err := s.nodes[id].Close(); err != nil {
		s.t.Fatal(err)
	}
	s.open(id)
	s.ready(id)
}

// invited has the first node invite others, and returns the secret and where to ask.
func (s *servers) invited() (secret identity.Secret, address string) {
	s.t.Helper()
	s.joined(1)
	s.open(1)
	s.ready(1)
	address = s.reserve()
	if got, err := s.manager(1).Invite(s.t.Context(), cluster.Inviting{Address: address, Listen: address}); err != nil || !got.Again {
		s.t.Fatalf("%+v, %v", got, err)
	}
	s.again(1)
	got, err := s.manager(1).Invite(s.t.Context(), cluster.Inviting{})
	if err != nil || got.Address != address {
		s.t.Fatalf("%+v, %v", got, err)
	}
	if secret, err = identity.ParseSecret(got.Secret); err != nil {
		s.t.Fatal(err)
	}
	return secret, address
}

func portOf(t *testing.T, address string) int {
	t.Helper()
	_, text, err := net.SplitHostPort(address)
	if err != nil {
		t.Fatal(err)
	}
	port, err := strconv.Atoi(text)
	if err != nil {
		t.Fatal(err)
	}
	return port
}

// requests has a node that is alone, which is started where it is not, ask to join.
func (s *servers) requests(id uint64, address string, secret identity.Secret) error {
	s.t.Helper()
	if s.nodes[id] == nil {
		s.joined(int(id))
		s.open(id)
		s.ready(id)
	}
	return s.requestsFrom(id, s.reserve(), address, secret)
}

// requestsFrom has a node ask that will listen for the others at own.
func (s *servers) requestsFrom(id uint64, own, address string, secret identity.Secret) error {
	s.t.Helper()
	return s.nodes[id].cluster.Join(s.t.Context(), cluster.Joining{Address: address, Port: portOf(s.t, own), Listen: own}, secret)
}

// A machine whose disk was lost joins from its old address, and votes at once instead of what it
// was. The old number keeps its key: another machine may have got the address, and the disk be
// well.
func TestAMachineThatLostItsDisk(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := newServers(t, 0)
	secret, address := s.invited()
	at := s.reserve()
	for id := uint64(2); id <= 4; id++ {
		s.joined(int(id))
		s.open(id)
		s.ready(id)
	}
	for id, own := range map[uint64]string{2: s.reserve(), 3: at} {
		if err := s.requestsFrom(id, own, address, secret); err != nil {
			t.Fatal(err)
		}
		s.again(id)
	}
	s.voters(1, 2, 3)
	key, number := s.nodes[3].key.Public(), uint64(s.nodes[3].id.Number)
	s.stop(3)
	s.eventually("it is taken in", func() bool { return s.requestsFrom(4, at, address, secret) == nil })
	s.again(4)
	s.eventually("it votes instead of the lost one", func() bool {
		voting := 0
		for _, m := range s.cluster(1).Members {
			if m.Role == "participant" && m.Server != number {
				voting++
			}
		}
		return voting == 3
	})
	if a, err := s.manager(1).LookUp(key); err != nil || !a.Known || a.NodeID != number || a.Keys[number] != key.String() {
		t.Errorf("the lost node's key is %s, %v", a.Keys[number], err)
	}
}

// A node that is used invites others, and keeps what it has. They join by the secret alone, and what
// one of them knows they all do.
func TestMachinesJoinByASecret(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := newServers(t, 0)
	secret, address := s.invited()
	produce(t, s.kafka(kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(-1)), "t", 0, 20)
	for id := uint64(2); id <= 3; id++ {
		wrong, err := identity.NewSecret(rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.requests(id, address, wrong); !errors.Is(err, identity.ErrSecret) {
			t.Fatalf("with a wrong secret: %v", err)
		}
		aside := filepath.Join(s.configs[id].Data, "aside-20261223", "box.toml") // as `cairn data take` leaves it
		if err := errors.Join(os.Mkdir(filepath.Dir(aside), 0o750), os.WriteFile(aside, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		if err := s.requests(id, address, secret); err != nil {
			t.Fatal(err)
		}
		s.again(id)
		if _, err := os.Stat(aside); err != nil {
			t.Errorf("data that somebody has set aside are gone: %v", err)
		}
	}
	s.eventually("three nodes vote", func() bool {
		voters := 0
		for _, m := range s.cluster(1).Members {
			if m.Alive && (m.State == "leader" || m.State == "follower") {
				voters++
			}
		}
		return voters == 3
	})
	for id := range s.nodes {
		if n := s.nodes[id]; n.id.Number != int32(id) {
			t.Errorf("node %d has number %d", id, n.id.Number)
		}
	}
}

// Machines that join in the same moment get different numbers, and none is sent away.
func TestMachinesJoinAtOnce(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := newServers(t, 0)
	secret, address := s.invited()
	const last = 6
	done := make(chan error, last)
	for id := uint64(2); id <= last; id++ {
		s.joined(int(id))
		s.open(id)
		s.ready(id)
		own, n := s.reserve(), s.nodes[id]
		q := cluster.Joining{Address: address, Port: portOf(t, own), Listen: own}
		go func() { done <- n.cluster.Join(t.Context(), q, secret) }()
	}
	for id := uint64(2); id <= last; id++ {
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
	numbers := map[int32]bool{}
	for id := uint64(2); id <= last; id++ {
		s.again(id)
		numbers[s.nodes[id].id.Number] = true
	}
	if len(numbers) != last-1 {
		t.Errorf("%d machines have the numbers %v", last-1, numbers)
	}
}

// A machine that somebody uses loses nothing: it does not join.
func TestAMachineThatIsUsedDoesNotJoin(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := newServers(t, 0)
		secret, address := s.invited()
		s.joined(2)
		s.open(2)
		s.ready(2)
		n := s.nodes[2]
		if err := n.store.Write(t.Context(), jute.Op{Type: jute.OpCreate2, Path: "/mine", ACL: metastore.OpenACL}); err != nil {
			t.Fatal(err)
		}
		if err := n.cluster.Join(t.Context(), cluster.Joining{Address: address, Port: 9601}, secret); !errors.Is(err, cluster.ErrInUse) || strings.Contains(err.Error(), secret.Text()) || n.Failed() != nil {
			t.Errorf("it joins, and would lose a znode: %v, %v", err, n.Failed())
		}
	})
}

// A node that was evicted is heard no more, with its whole disk and the secret that it knew. Others
// join by the new one, under numbers that nobody had.
func TestAnEvictedNode(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := newServers(t, 0)
	secret, address := s.invited()
	if err := s.requests(2, address, secret); err != nil {
		t.Fatal(err)
	}
	s.again(2)
	s.eventually("the second node listens", func() bool { return len(s.cluster(1).Members) == 2 && s.cluster(1).Members[1].Alive })
	next, err := s.manager(1).RotateSecret(t.Context(), "2")
	if err != nil {
		t.Fatal(err)
	}
	s.eventually("it is heard no more", func() bool { return !s.cluster(1).Members[1].Alive })
	if err := s.nodes[1].store.Reconfigure(jute.ReconfigRequest{Leaving: "2", CurConfigID: -1}); err != nil {
		t.Fatal(err)
	}
	s.eventually("it serves nobody, and knows why", func() bool {
		got := make(chan ensemble.Cluster, 1)
		s.nodes[2].cluster.Status(func(c ensemble.Cluster, _ error) { got <- c })
		c := <-got
		return !c.Serving && c.Problem == cluster.ProblemRejected
	})
	if err := s.requests(3, address, secret); !errors.Is(err, identity.ErrSecret) {
		t.Errorf("with the old secret: %v", err)
	}
	if err := s.requests(3, address, next); err != nil {
		t.Fatal(err)
	}
	s.again(3)
	if got := s.nodes[3].id.Number; got != 3 {
		t.Errorf("the next one is number %d", got)
	}
}

// A node that has joined but never started is not a member, yet its key lets it become one. An
// eviction revokes all such keys, and can name such a node.
func TestEvictionRevokesUnstartedNodes(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := newServers(t, 0)
	secret, address := s.invited()
	for id := uint64(2); id <= 3; id++ {
		if err := s.requests(id, address, secret); err != nil {
			t.Fatal(err)
		}
	}
	m := s.manager(1)
	if _, err := m.RotateSecret(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got, err := m.Unstarted(); err != nil || !slices.Equal(got, []uint64{2, 3}) {
		t.Fatalf("after replacing only the secret, the unstarted nodes are %v, %v", got, err)
	}
	if got, err := m.Evict(t.Context(), 2); err != nil || !slices.Equal(got, []uint64{3}) {
		t.Fatalf("evicting node 2 also revoked %v, %v; want node 3", got, err)
	}
	if got, err := m.Unstarted(); err != nil || len(got) > 0 {
		t.Errorf("after the eviction, the unstarted nodes are %v, %v", got, err)
	}
	if a, err := m.LookUp(s.nodes[1].key.Public()); err != nil || !a.Known {
		t.Errorf("the member has lost its key: %v", err)
	}
}

func TestEvictionAndCARotationReplaceTheSessionKey(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := newServers(t, 0)
	secret, address := s.invited()
	if err := s.requests(2, address, secret); err != nil {
		t.Fatal(err)
	}
	n := s.nodes[1]
	awaitKeys := func(want int32) {
		t.Helper()
		s.eventually("a session key is added", func() bool {
			var stat jute.Stat
			err := n.store.View(func(tree *znode.Tree) { _, stat, _ = tree.Peek(znode.PathSessionKeys) })
			return err == nil && stat.NumChildren == want
		})
	}
	if _, err := n.cluster.Evict(t.Context(), 2); err != nil {
		t.Fatal(err)
	}
	awaitKeys(1)
	if _, err := n.accounts.CACertificate(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := n.security.RotateCA(t.Context(), accounts.RotationRequest{Step: accounts.StepReplace}); err != nil {
		t.Fatal(err)
	}
	awaitKeys(2)
}

// The leader is evicted like any other node, and no node evicts itself.
func TestAnEvictedLeader(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := newServers(t, 0)
	secret, address := s.invited()
	for id := uint64(2); id <= 3; id++ {
		if err := s.requests(id, address, secret); err != nil {
			t.Fatal(err)
		}
		s.again(id)
	}
	state := func(requested, id uint64) string {
		for _, m := range s.cluster(requested).Members {
			if m.Server == id && m.Alive {
				return m.State
			}
		}
		return ""
	}
	s.eventually("three nodes vote", func() bool {
		return state(1, 1) == "leader" && state(1, 2) == "follower" && state(1, 3) == "follower"
	})
	if _, err := s.manager(1).Evict(t.Context(), 1); !errors.Is(err, cluster.ErrEvictSelf) {
		t.Fatalf("it evicts itself: %v", err)
	}
	var err error
	s.eventually("all are heard at the same moment", func() bool {
		_, err = s.manager(2).Evict(t.Context(), 1)
		return err == nil || !strings.Contains(err.Error(), "too few")
	})
	if err != nil {
		t.Fatal(err)
	}
	s.eventually("the others go on without it", func() bool {
		c := s.cluster(2)
		return c.Leader > 1 && !slices.ContainsFunc(c.Members, func(m ensemble.ClusterMember) bool {
			return m.Server == 1 && m.State != "leaving"
		})
	})
	// Of two nodes one votes, and for a moment both still do: then the other one must stay.
	ctx, cancel := context.WithTimeout(t.Context(), metastore.RequestTimeout)
	defer cancel()
	if _, err := s.manager(2).Evict(ctx, 3); err != nil && !strings.Contains(err.Error(), "too few") {
		t.Error(err)
	}
	s.eventually("those who are left serve", func() bool { return s.cluster(2).Serving && s.cluster(2).Leader > 1 })
}

// A change whose outcome an election has taken along is made again.
func TestAChangeIsRepeated(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := newServers(t, 0)
		s.invited()
		outcomes := []error{ensemble.ErrUncertain, metastore.ErrReconfigInProgress, nil, cluster.ErrEvictSelf}
		change := func() error {
			err := outcomes[0]
			outcomes = outcomes[1:]
			return err
		}
		if err := s.nodes[1].store.Retry(t.Context(), change); err != nil || len(outcomes) != 1 {
			t.Errorf("%v, and %d outcomes are left", err, len(outcomes))
		}
		if err := s.nodes[1].store.Retry(t.Context(), change); !errors.Is(err, cluster.ErrEvictSelf) {
			t.Errorf("a refusal: %v", err)
		}
	})
}

// A node that does not run joins at its next start, also where it has never run.
func TestAStoppedNodeJoins(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := newServers(t, 0)
	secret, address := s.invited()
	for id, ran := range map[uint64]bool{2: true, 3: false} {
		s.joined(int(id))
		if ran {
			s.open(id)
			s.ready(id)
			s.stop(id)
		}
		own := s.reserve()
		q := cluster.Joining{Address: address, Port: portOf(t, own), Listen: own, Secret: secret.Text()}
		cfg := s.configs[id]
		if err := Enter(t.Context(), Config{Data: cfg.Data, Limits: cfg.Limits}, testDeps(), q); err != nil {
			t.Fatal(err)
		}
		s.open(id)
		s.ready(id)
	}
	s.eventually("three nodes are there", func() bool {
		members := s.cluster(1).Members
		return len(members) == 3 && members[1].Alive && members[2].Alive
	})
}
