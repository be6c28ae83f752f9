package services_test

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/auth/policy"
	"cairn/engine/link"
	"cairn/engine/node"
)

// These tests need clients and listeners on other networks, but use only loopback. A listener for any
// other address is bound to loopback and reports that address. A connection from remoteSource appears to
// come from remoteClient, and to arrive at nodeAddress.
const (
	remoteSource = "127.0.0.2"
	remoteClient = "192.0.2.7"
	nodeAddress  = "192.0.2.1"
)

type disguisedListener struct {
	net.Listener
	ip net.IP
}

func (l disguisedListener) Addr() net.Addr {
	return &net.TCPAddr{IP: l.ip, Port: l.Listener.Addr().(*net.TCPAddr).Port}
}

func (l disguisedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil && c.RemoteAddr().(*net.TCPAddr).IP.String() == remoteSource {
		c = remoteConn{c}
	}
	return c, err
}

type remoteConn struct{ net.Conn }

func (remoteConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(remoteClient), Port: 1} }
func (remoteConn) LocalAddr() net.Addr  { return &net.TCPAddr{IP: net.ParseIP(nodeAddress), Port: 1} }

// bindTo opens HTTP on all interfaces, and the plaintext listeners of Kafka and ZooKeeper on one host.
func bindTo(host string, cfg *node.Config, deps *node.Deps) {
	cfg.HTTP, cfg.Kafka.Listen, cfg.ZooKeeper.Listen = "0.0.0.0:0", host+":0", host+":0"
	cfg.Anonymous = policy.Protocols
	listen := deps.Listen
	deps.Listen = func(network, address string) (net.Listener, error) {
		host, _, _ := net.SplitHostPort(address)
		if host == "127.0.0.1" {
			return listen(network, address)
		}
		l, err := listen(network, "127.0.0.1:0")
		return disguisedListener{l, net.ParseIP(host)}, err
	}
}

func (h client) remote() client {
	h.source = net.ParseIP(remoteSource)
	return h
}

// wantAccess checks the statuses of a request that uses Kafka, and of one that uses ZooKeeper.
func (h client) wantAccess(kafka, zookeeper int) {
	h.c.t.Helper()
	h.do("GET", "/topics", nil).want(kafka)
	h.do("GET", "/znodes?path=/", nil).want(zookeeper)
}

func TestAPortForMetricsExposesNoData(t *testing.T) {
	t.Parallel()
	c := newCluster(t, clusterOptions{Configure: func(_ int, cfg *node.Config, deps *node.Deps) { bindTo("127.0.0.1", cfg, deps) }})
	local, remote := c.anonymous(), c.anonymous().remote()
	local.wantAccess(200, 200)
	remote.released("GET", "/metrics", nil).want(200)
	for _, r := range readOpenAPI(c).routes() {
		path := wildcard.ReplaceAllString(r.path, "1")
		switch r.Access {
		case "kafka", "zookeeper":
			remote.do(r.method, path, nil).wantError(403, "no_listener")
		case "admin":
			remote.do(r.method, path, nil).wantError(403, "forbidden")
		}
	}
	remote.with("X-Forwarded-For", "127.0.0.1").with("Host", "localhost").wantAccess(403, 403)
	for _, proxied := range []client{
		local.with("X-Forwarded-For", "127.0.0.1"), local.with("X-Forwarded-Proto", "https"), local.with("Forwarded", "for=unknown"), local.with("Via", "1.1 proxy"),
		local.with("X-Real-IP", remoteClient), local.with("Host", "edge.example"), local.with("Host", nodeAddress),
	} {
		proxied.wantAccess(403, 403)
		proxied.do("POST", "/users", fields{"name": "admin", "password": password, "role": "admin"}).wantError(403, "forbidden")
	}

	// A user who exists to read metrics gets no data either. The first user ends anonymous streams.
	events := local.stream("/znodes/watch?path=/nothing")
	c.createUser("prometheus", "viewer", true)
	c.createUser("admin", "admin", false)
	events.wantEnd("unauthenticated")
	c.as("admin").remote().wantAccess(403, 403) // the password would travel in plaintext
	c.as("prometheus").remote().overTLS().released("GET", "/metrics", nil).want(200)
	c.as("prometheus").remote().overTLS().wantAccess(403, 403)
	c.as("prometheus").wantAccess(200, 200)
	c.as("admin").remote().overTLS().wantAccess(200, 200)
}

func TestAnonymousCallersGetWhatTheListenersGive(t *testing.T) {
	skipIfShort(t)
	for name, x := range map[string]struct {
		host, listeners string
		change          func(*node.Config)
		// The statuses for Kafka and for ZooKeeper.
		local, remote, proxied [2]int
	}{
		"all interfaces":     {host: "0.0.0.0", local: [2]int{200, 200}, remote: [2]int{200, 200}, proxied: [2]int{200, 200}},
		"the same interface": {host: nodeAddress, local: [2]int{200, 200}, remote: [2]int{200, 200}, proxied: [2]int{403, 403}},
		"another interface":  {host: "198.51.100.1", local: [2]int{200, 200}, remote: [2]int{403, 403}, proxied: [2]int{403, 403}},
		"logins": {
			host: "0.0.0.0", listeners: "SASL_PLAINTEXT://0.0.0.0:0", change: func(cfg *node.Config) { cfg.ZooKeeper.Login = true },
			local: [2]int{403, 403}, remote: [2]int{403, 403}, proxied: [2]int{403, 403},
		},
		"TLS": {host: "0.0.0.0", listeners: "SSL://0.0.0.0:0", local: [2]int{200, 200}, remote: [2]int{403, 200}, proxied: [2]int{403, 200}},
		"client certificates": {
			host: "0.0.0.0", listeners: "SSL://0.0.0.0:0", change: func(cfg *node.Config) { cfg.Kafka.Settings["ssl.client.auth"] = "required" },
			local: [2]int{403, 200}, remote: [2]int{403, 200}, proxied: [2]int{403, 200},
		},
		"HTTP requires a login": {
			host: "0.0.0.0", change: func(cfg *node.Config) { cfg.Anonymous = []string{policy.Kafka, policy.ZooKeeper} }, local: [2]int{200, 200}, remote: [2]int{403, 403}, proxied: [2]int{401, 401},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newCluster(t, clusterOptions{Configure: func(_ int, cfg *node.Config, deps *node.Deps) {
				if bindTo(x.host, cfg, deps); x.listeners != "" {
					cfg.Kafka.Settings["listeners"] = x.listeners
				}
				if x.change != nil {
					x.change(cfg)
				}
			}}).anonymous()
			h.wantAccess(x.local[0], x.local[1])
			h.remote().wantAccess(x.remote[0], x.remote[1])
			h.with("X-Forwarded-For", remoteClient).wantAccess(x.proxied[0], x.proxied[1])
			h.c.owner().wantAccess(200, 200)
		})
	}
}

func TestUsersGetWhatTheListenersAndThePolicyGive(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, clusterOptions{Users: true, Configure: func(_ int, cfg *node.Config, deps *node.Deps) {
		bindTo("0.0.0.0", cfg, deps)
		cfg.Kafka.Settings["listeners"] = "SASL_PLAINTEXT://0.0.0.0:0"
	}})
	alice, bob := c.as("alice").remote().overTLS(), c.as("bob").remote().overTLS()
	c.createSpreadTopic("t", 1)
	alice.wantAccess(200, 200)
	bob.wantAccess(200, 200)
	bob.produceTo("t", 0).want(200)
	c.as("viewer").produceTo("t", 0).wantError(403, "topic_authorization_failed")

	c.owner().do("PUT", "/security/policy", fields{"force": true}).want(200)
	c.allow("alice", "*", "t")
	eventually(t, "the policy applies", func() bool { return bob.produceTo("t", 0).Status == 403 && alice.produceTo("t", 0).Status == 200 })
	alice.wantAccess(200, 200)
	bob.do("GET", "/znodes?path=/", nil).wantError(403, "login_required")
}

// createSpreadTopic creates a topic whose partition N is on node N+1 alone.
func (c *cluster) createSpreadTopic(topic string, partitions int32) {
	c.t.Helper()
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: -1, ReplicationFactor: -1}}
	for p := range partitions {
		request.Topics[0].ReplicaAssignment = append(request.Topics[0].ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: []int32{p + 1}})
	}
	client := c.kafka()
	eventually(c.t, "every partition has its leader", func() bool {
		_, _ = request.RequestWith(c.t.Context(), client) // the offsets show whether it has worked
		ends, err := kadm.NewClient(client).ListEndOffsets(c.t.Context(), topic)
		return err == nil && ends.Error() == nil && len(ends[topic]) == int(partitions)
	})
}

func (h client) produceTo(topic string, partition int) *result {
	h.c.t.Helper()
	return h.do("POST", fmt.Sprintf("/topics/%s/value?partition=%d", topic, partition), "1")
}

// awaitProduce repeats a request while the cluster is unavailable, as it can be on an overloaded machine.
func (h client) awaitProduce(topic string, partition int) (r *result) {
	h.c.t.Helper()
	eventually(h.c.t, "the cluster is available", func() bool { r = h.produceTo(topic, partition); return r.Status != 503 })
	return r
}

func TestTheCallerKeepsItsNameAndAddressOnOtherNodes(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, clusterOptions{Nodes: 3, Users: true, Settings: authorizer, Configure: func(_ int, cfg *node.Config, deps *node.Deps) {
		bindTo("0.0.0.0", cfg, deps)
		cfg.Kafka.Settings["listeners"] = "SASL_PLAINTEXT://0.0.0.0:0"
	}})
	c.createSpreadTopic("t", 3)
	c.allow("alice", remoteClient, "t")
	alice := c.as("alice").remote().overTLS()
	for partition := range 3 {
		eventually(t, "the ACL applies", func() bool { return alice.produceTo("t", partition).Status == 200 })
	}
	c.as("alice").awaitProduce("t", 1).wantError(403, "topic_authorization_failed")
	c.as("bob").remote().overTLS().awaitProduce("t", 1).wantError(403, "topic_authorization_failed")
	c.owner().awaitProduce("t", 1).want(200)

	path := newZnode()
	c.owner().createZnode(path, "", onlyFor("ip", remoteClient)...)
	eventually(t, "another node shows the znode", func() bool { return alice.on(2).do("GET", "/znodes?path="+path, nil).Status == 200 })
	c.as("alice").with("X-Forwarded-For", remoteClient).do("GET", "/znodes?path="+path, nil).wantError(403, "no_auth")
}

// olderLink is the link of a release that does not know the protocol link.Service.
type olderLink struct{ node.Link }

func (l olderLink) Handle(p link.Protocol, h link.Handler) {
	if p != link.Service {
		l.Link.Handle(p, h)
	}
}

func TestEachNodeDecidesForItsOwnPartitions(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, clusterOptions{Nodes: 3, Configure: func(id int, cfg *node.Config, deps *node.Deps) {
		bindTo(map[int]string{1: "0.0.0.0", 2: "127.0.0.1", 3: "0.0.0.0"}[id], cfg, deps)
		if id == 3 {
			deps.Link = func(cfg link.Config) (node.Link, error) {
				l, err := link.New(cfg, link.Deps{Listen: deps.Listen, Dial: deps.Dial})
				return olderLink{l}, err
			}
		}
	}})
	c.createSpreadTopic("t", 3)
	c.anonymous().awaitProduce("t", 1).want(200)
	remote := c.anonymous().remote()
	remote.awaitProduce("t", 0).want(200)
	if p := remote.awaitProduce("t", 1).wantError(403, "no_listener"); !strings.Contains(p.Message, "node 2") {
		t.Error(p.Message)
	}
	c.anonymous().with("Via", "1.1 proxy").awaitProduce("t", 1).wantError(403, "no_listener")
	c.anonymous().produceTo("t", 2).want(503)
	eventually(t, "only the admitted records exist", func() bool {
		ends, err := kadm.NewClient(c.kafka()).ListEndOffsets(t.Context(), "t")
		return err == nil && ends.Error() == nil && !slices.Contains([]int64{ends["t"][0].Offset, ends["t"][1].Offset}, 0) && ends["t"][2].Offset == 0
	})
}

func TestQuotasApplyToTheCaller(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, clusterOptions{Users: true})
	c.createSpreadTopic("t", 1)
	must(kadm.NewClient(c.kafka()).AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("alice")}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 10_000}},
	}}))(t)
	throttled := func(user string) bool {
		c.as(user).do("POST", "/topics/t/value", strings.Repeat("1", 40_000))
		return !strings.Contains(string(c.owner().released("GET", "/metrics", nil).Body), `cairn_kafka_throttled_total{quota="producer_byte_rate"} 0`)
	}
	for range 5 {
		if throttled("bob") {
			t.Fatal("another user's quota applies")
		}
	}
	eventually(t, "the user is throttled", func() bool { return throttled("alice") })
}
