package node

import (
	"context"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/api"
	"cairn/engine/auth"
	"cairn/platform/httpupgrade"
	"cairn/platform/unixsocket"
)

// speak opens a connection at a server's unix socket.
func (s *servers) speak(id uint64, protocol, path string) (net.Conn, error) {
	c, err := unixsocket.Dial(s.t.Context(), unixsocket.Path(s.configs[id].Data))
	if err != nil {
		return nil, err
	}
	return httpupgrade.Request(c, protocol, path, 10*time.Second)
}

// A Kafka client of one node's unix socket reaches what the others lead, though each asks everybody
// else for a login.
func TestTheSocketReachesAllBrokers(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := threeBrokersWith(t, func(uint64) map[string]string { return map[string]string{"listeners": loginAnywhere} })
	s.eventually("a user", func() bool {
		return s.nodes[2].accounts.Users.Create(t.Context(), "anna", "correct horse", auth.NoRole, false) == nil
	})
	cl, err := kgo.NewClient(kgo.SeedBrokers("node-0:1"), kgo.ConsumeTopics("t"), kgo.Dialer(func(_ context.Context, _, address string) (net.Conn, error) {
		return s.speak(1, "kafka", api.LocalKafkaPath+strings.TrimSuffix(strings.TrimPrefix(address, "node-"), ":1"))
	}))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 6, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	leaders := map[int32]bool{}
	s.eventually("all partitions are led", func() bool {
		got, err := kadm.NewClient(cl).Metadata(t.Context(), "t")
		if err != nil {
			t.Fatal(err)
		}
		clear(leaders)
		got.Topics.EachPartition(func(p kadm.PartitionDetail) { leaders[p.Leader] = true })
		return len(leaders) > 0 && !leaders[-1]
	})
	if len(leaders) != 3 {
		t.Fatalf("leaders %v, want three: the test shows nothing", leaders)
	}
	produce(t, cl, "t", 0, 60)
	consumeAll(t, cl, 60)

	for _, c := range []struct{ protocol, path, reports string }{
		{"kafka", api.LocalKafkaPath + "9", "node 9"}, {"kafka", api.LocalKafkaPath + "x", "invalid"}, {"smtp", api.LocalZooKeeperPath, "changes the protocol"},
	} {
		if got, err := s.speak(1, c.protocol, c.path); err == nil || !strings.Contains(err.Error(), c.reports) {
			t.Errorf("%s: %v %v, want %q", c.path, got, err, c.reports)
		}
	}
}

// A node that has lost the others still knows who may ask.
func TestLoginsWithoutAQuorum(t *testing.T) {
	t.Parallel()
	s := threeServers(t)
	s.eventually("a user", func() bool {
		return s.nodes[1].accounts.Users.Create(t.Context(), "eve", "correct horse", auth.Viewer, false) == nil
	})
	s.stop(2)
	s.stop(3)
	s.eventually("no quorum", func() bool { return !s.nodes[1].ensemble.Serving() })
	for as, want := range map[string]int{"": http.StatusUnauthorized, "wrong horse": http.StatusUnauthorized, "correct horse": http.StatusOK} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+s.nodes[1].Addresses()["http"].String()+"/doctor", nil)
		if err != nil {
			t.Fatal(err)
		}
		if as != "" {
			r.SetBasicAuth("eve", as)
		}
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("with %q: %d, want %d", as, response.StatusCode, want)
		}
	}
}
