package configs

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"cairn/engine/kafka/settings"
)

// The settings of Kafka and ZooKeeper may describe a cluster. A node that ignored them would serve
// alone, and its clients would spread their records over separate clusters. So the node forms that
// cluster if it can, and otherwise refuses to start.

// Membership is what a data directory records about the node's cluster.
type Membership uint8

// The states of a data directory.
const (
	Unused     Membership = iota // no node has served from it
	Standalone                   // the node has served alone
	Upgraded                     // the same, with a release that ignored the settings of a cluster
	Listed                       // the node is a member of a static list
	Joined                       // the directory itself names the members
)

// Quorum is the cluster that controller.quorum.voters describes.
type Quorum struct {
	// Open means that the owner has declared a PLAINTEXT controller listener, so that the nodes need
	// no join secret to meet on its port.
	Open bool
	// ProtectsRecords means that Kafka's brokers would replicate with TLS or SASL.
	ProtectsRecords bool

	voters   []string // addresses, in the order of the voters' IDs
	position int      // of this node in voters, starting at 1
	listen   string
}

const (
	votersName = "controller.quorum.voters"
	// noZooKeeper is a cause, and useVoters and aloneOrSecret are remedies.
	noZooKeeper   = "cairn's nodes do not form a cluster through ZooKeeper"
	useVoters     = "give every node process.roles=broker,controller, and list them all in " + votersName
	aloneOrSecret = "Alternatively, give all nodes a join secret (secret-file and expect). " +
		"If this node is meant to serve alone, set expect = 1 (CAIRN_EXPECT=1)"
)

// FollowCluster makes the node a member of the cluster that Kafka's settings describe, unless cairn's
// own settings or the data directory define one. Call it after Finish. It adds to Problems.
func (c *Config) FollowCluster(m Membership, hostName string) {
	values, _ := c.KafkaSettings() // the node reports an error
	isStaticList := len(c.Join) > 0 && (c.SecretFile == "" || m == Listed)
	if !isStaticList && c.ZooCfg == "" { // other nodes replicate with TLS if Kafka would, or not at all
		c.drop("security.inter.broker.protocol")
	}
	expects := c.Expect != 0 || (c.given["expect"] && c.SecretFile != "")
	if len(c.Join) > 0 || expects || c.ZooCfg != "" || m == Joined {
		return
	}
	q, err := quorumOf(values, hostName)
	err = errors.Join(err, c.checkQuorum(q, m), checkZooKeeperBroker(values), c.checkZooKeeperServers())
	switch {
	case err == nil && len(q.voters) > 1:
		c.joinQuorum(q)
	case c.SecretFile != "" && m != Listed: // a node with a secret never starts a cluster of its own
	case err == nil:
		c.noteZooKeeper(values, m)
	case m == Upgraded: // an upgrade must not stop a node that has served
		c.NotApplied = append(c.NotApplied, IgnoredSetting{"for a cluster", "this node serves alone, but " + err.Error() + ". " + aloneOrSecret})
	default:
		c.Problems = append(c.Problems, fmt.Errorf("%w. %s", err, aloneOrSecret))
	}
}

// checkQuorum returns the reason why this node cannot join several voters, if there is one.
func (c *Config) checkQuorum(q Quorum, m Membership) error {
	switch {
	case len(q.voters) == 1 && m == Listed:
		return fmt.Errorf("%s lists only this node, whose data belongs to a cluster of several: "+
			"list them all again, or run `cairn cluster recover` if the others are lost", votersName)
	case len(q.voters) < 2, c.SecretFile != "":
		return nil
	case c.Temporary:
		return fmt.Errorf("%s lists %d nodes, and a temporary node does not join a cluster", votersName, len(q.voters))
	case m == Standalone, m == Upgraded:
		return fmt.Errorf("%s lists %d nodes, which form a cluster only with empty data directories: "+
			"save the data with `cairn backup`, and restore it into the new cluster", votersName, len(q.voters))
	case !q.Open:
		return fmt.Errorf("%s lists %d nodes, and listeners has no PLAINTEXT controller listener, so the nodes need a join secret to authenticate each other: "+
			"run `cairn cluster secret new > secret` once, give every node that file, and name it in secret-file (CAIRN_SECRET_FILE)", votersName, len(q.voters))
	}
	return nil
}

// joinQuorum makes the voters the node's list. The port between nodes is the controller listener's.
func (c *Config) joinQuorum(q Quorum) {
	c.Quorum = q
	c.Join = q.voters
	c.NodeID, c.given["box"] = q.position, true
	if !c.given["link-listen"] {
		c.LinkListen, c.given["link-listen"] = q.listen, true
	}
	c.drop(votersName)
	if err := c.checkJoin(); err != nil {
		c.Problems = append(c.Problems, fmt.Errorf("%s is the node's join list: %w", votersName, err))
	}
}

// quorumOf returns the KRaft cluster of a node, or the reason why cairn cannot be a part of it.
func quorumOf(values map[string]string, hostName string) (Quorum, error) {
	if roles := splitList(values["process.roles"]); len(roles) == 1 {
		return Quorum{}, fmt.Errorf("process.roles is %q, and cairn has no separate brokers and controllers: remove the controllers, %s", roles[0], useVoters)
	}
	voters, err := parseVoters(values[votersName])
	if err != nil {
		return Quorum{}, err
	}
	if len(voters) == 0 {
		return Quorum{}, checkDynamicQuorum(values, hostName)
	}
	var q Quorum
	own := strings.TrimSpace(cmp.Or(values["node.id"], values["broker.id"]))
	for i, id := range slices.Sorted(maps.Keys(voters)) {
		q.voters = append(q.voters, voters[id])
		if n, err := strconv.Atoi(own); err == nil && n == id {
			q.position = i + 1
		}
	}
	if own == "" && len(voters) == 1 {
		return Quorum{}, nil
	}
	if q.position == 0 {
		return Quorum{}, fmt.Errorf("node.id is %q, which %s does not list: %s", own, votersName, useVoters)
	}
	_, port, _ := net.SplitHostPort(q.voters[q.position-1]) // parseVoters has checked it
	controller := settings.ControllerListenerOf(values)
	q.listen = cmp.Or(controller.Listen, ":"+port)
	q.Open = controller.Open()
	q.ProtectsRecords = settings.InterBrokerProtocolOf(values) != settings.Plaintext
	return q, nil
}

// parseVoters returns the addresses of controller.quorum.voters by ID.
func parseVoters(text string) (map[int]string, error) {
	voters := map[int]string{}
	for _, entry := range splitList(text) {
		number, address, _ := strings.Cut(entry, "@")
		id, err := strconv.Atoi(number)
		if err != nil || id < 0 || address == "" || checkAddress(votersName, address) != nil {
			return nil, fmt.Errorf("%s contains %q, want entries such as 1@kafka-1:9093", votersName, entry)
		}
		if voters[id] != "" {
			return nil, fmt.Errorf("%s lists the ID %d twice", votersName, id)
		}
		voters[id] = address
	}
	return voters, nil
}

// checkDynamicQuorum accepts controller.quorum.bootstrap.servers (KIP-853) if it names only this node.
func checkDynamicQuorum(values map[string]string, hostName string) error {
	const name = "controller.quorum.bootstrap.servers"
	servers := splitList(values[name])
	if len(servers) == 0 {
		return nil
	}
	host, port, _ := net.SplitHostPort(servers[0])
	ownHost, ownPort, _ := net.SplitHostPort(settings.ControllerListenerOf(values).Listen)
	ownHosts := append(settings.AdvertisedHosts(values), ownHost, hostName, "localhost")
	address, _ := netip.ParseAddr(host)
	isOwnHost := address.IsLoopback() || slices.ContainsFunc(ownHosts, func(own string) bool { return strings.EqualFold(own, host) })
	if len(servers) == 1 && isOwnHost && cmp.Or(ownPort, port) == port {
		return nil
	}
	return fmt.Errorf("%s names other nodes, and cairn forms no dynamic quorum: %s", name, useVoters)
}

// firstBrokerIDs are the IDs that a cluster's only or first broker usually has.
var firstBrokerIDs = []string{"", "-1", "0", "1", "1001"}

// checkZooKeeperBroker refuses a broker of a ZooKeeper-based Kafka whose settings imply further brokers.
// Only ZooKeeper has the list of such brokers.
func checkZooKeeperBroker(values map[string]string) error {
	if values["zookeeper.connect"] == "" || values[votersName] != "" {
		return nil
	}
	var signs []string
	if id := strings.TrimSpace(values["broker.id"]); !slices.Contains(firstBrokerIDs, id) {
		signs = append(signs, "broker.id="+id)
	}
	for _, name := range []string{"default.replication.factor", "offsets.topic.replication.factor", "min.insync.replicas"} {
		if n, _ := strconv.Atoi(strings.TrimSpace(values[name])); n > 1 {
			signs = append(signs, name+"="+strconv.Itoa(n))
		}
	}
	if len(signs) == 0 {
		return nil
	}
	return fmt.Errorf("zookeeper.connect with %s describes one of several brokers, and %s: %s", strings.Join(signs, " and "), noZooKeeper, useVoters)
}

// noteZooKeeper prepares SharedZooKeeper. An address on loopback does not identify a ZooKeeper.
func (c *Config) noteZooKeeper(values map[string]string, m Membership) {
	connect := c.fromVariables["zookeeper.connect"]
	isLocal := strings.HasPrefix(connect, "localhost") || strings.HasPrefix(connect, "127.")
	if c.Lan && !c.Temporary && !isLocal && values[votersName] == "" {
		c.sharedZooKeeper, c.unused = connect, m == Unused
	}
}

// SharedZooKeeper returns the ZooKeeper that a standalone node may share with further brokers of its
// Compose file, or "". It also reports whether the node's data directory is unused.
func (c *Config) SharedZooKeeper() (connect string, unused bool) { return c.sharedZooKeeper, c.unused }

// SiblingError is the refusal of a node that has found another one with its SharedZooKeeper.
func SiblingError(address string) error {
	return fmt.Errorf("the node at %s has the same zookeeper.connect, and %s: %s. %s", address, noZooKeeper, useVoters, aloneOrSecret)
}

// ensembleServer matches the peer port and the election port of a ZooKeeper server.
var ensembleServer = regexp.MustCompile(`:\d+:\d+`)

// checkZooKeeperServers refuses an ensemble in the variables of ZooKeeper's container images.
func (c *Config) checkZooKeeperServers() error {
	for _, name := range []string{"ZOO_SERVERS", "ZOOKEEPER_SERVERS"} {
		if n := len(ensembleServer.FindAllString(c.environment[name], -1)); n > 1 {
			return fmt.Errorf("%s lists %d servers, and cairn forms no cluster from that variable: "+
				"put the servers into a zoo.cfg, and name that file in zoo-cfg (CAIRN_ZOO_CFG)", name, n)
		}
	}
	return nil
}
