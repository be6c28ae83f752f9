// Package configs holds every setting of a node. In increasing order of precedence, a setting comes
// from the defaults, cairn.toml, the CAIRN_* environment variables and the flags. Keys are
// case-insensitive.
//
// The package reads and validates settings but does not apply them. An unknown key is an error that
// suggests the closest known key. The package starts no goroutine.
package configs

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"cairn/engine/base/quantity"
	"cairn/engine/kafka/settings"
)

// Config holds all settings of a node. A field's toml name is also the name of its flag. Its
// environment variable is that name in upper case, with the prefix CAIRN_ and with underscores for
// hyphens.
type Config struct {
	// Data is the directory that holds everything that the node stores.
	Data string `toml:"data"`
	// KafkaListen, ZooKeeperListen and HTTPListen are the addresses (host:port) of the three
	// listeners for clients. An empty host means all interfaces; an empty address means no
	// listener.
	KafkaListen     string `toml:"kafka-listen"`
	ZooKeeperListen string `toml:"zookeeper-listen"`
	HTTPListen      string `toml:"http-listen"`
	// SchemaRegistryListen is the address of the schema registry, which is disabled by default.
	SchemaRegistryListen string `toml:"schema-registry-listen"`
	// HTTPHosts lists the host names by which web browsers may reach the HTTP listener, besides IP
	// addresses, localhost and the machine's own names. Other clients may use any name.
	HTTPHosts HostList `toml:"http-hosts"`
	// HTTPData says who may use topics and znodes through the HTTP listener: "admins", or "all" clients
	// that Kafka or ZooKeeper would accept. Empty means "all" for a new data directory, and "admins" with
	// ZooCfg or for a directory of a release that served no data over HTTP.
	HTTPData string `toml:"http-data"`
	// KafkaAdvertise is the host:port advertised to Kafka clients. Empty means the address that the
	// client connected to.
	KafkaAdvertise string `toml:"kafka-advertise"`
	// MQTTListen lists the addresses of the MQTT listeners. Empty disables MQTT on this node.
	MQTTListen AddressList `toml:"mqtt-listen"`
	// MQTTLogin is "required", which also applies to loopback, or "optional", which adds mqtt to Anonymous.
	MQTTLogin string `toml:"mqtt-login"`
	// MQTTKeepAliveMax limits the keep-alive of MQTT 5 clients. Empty means 60s, and 0 means no limit.
	MQTTKeepAliveMax string `toml:"mqtt-keepalive-max"`
	// MQTTOrigins lists the hosts whose web pages may use MQTT over WebSocket.
	MQTTOrigins HostList `toml:"mqtt-origins"`
	MQTTKeyPair
	// FloatingIP is an IPv4 address that one of the nodes with this setting holds at a time.
	FloatingIP string `toml:"floating-ip"`
	// Lan makes listeners without an explicit address listen on all interfaces instead of loopback.
	Lan bool `toml:"lan"`
	// Anonymous lists the protocols that clients on other machines may use without TLS, a login or
	// an ACL. True means all of them.
	Anonymous ProtocolList `toml:"anonymous"`
	// ZooCfg is the path of an Apache ZooKeeper zoo.cfg. The node then serves only ZooKeeper, as
	// configured by that file.
	ZooCfg string `toml:"zoo-cfg"`
	// Join lists the addresses (host:port) of all nodes of the cluster, including this one. Every
	// node must have the same list in the same order. Empty means a standalone node. A new cluster
	// on the network also needs SecretFile.
	Join AddressList `toml:"join"`
	// LinkListen is the listen address for the other nodes of the cluster.
	LinkListen string `toml:"link-listen"`
	// LinkAdvertise is the host:port at which the other nodes reach this node, in a cluster with a
	// join secret. Empty means the address from which this node connects to them. A new node replaces
	// the offline member that has the same LinkAdvertise.
	LinkAdvertise string `toml:"link-advertise"`
	// NodeID is this node's number: its position in the Join list, starting at 1. If NodeID is 0,
	// the node finds its position itself, as the Join entry that has an address of this machine and
	// the port of LinkListen.
	NodeID int `toml:"box"`
	// Node receives the key node, and is copied to NodeID. The key box is its name in older files.
	Node int `toml:"node"`
	// SecretFile is the path of a file with the cluster's join secret, as printed by `cairn cluster
	// secret`. A machine without a cluster then looks for a cluster with that secret, on the LAN
	// and at the addresses in Join.
	SecretFile string `toml:"secret-file"`
	// Expect is the number of machines with the same join secret that must be up before they
	// bootstrap a new cluster. If it is 0, this machine never bootstraps a cluster, and waits to
	// join an existing cluster.
	// Without a secret, 1 lets an unused node serve although a cluster lists its address.
	Expect int `toml:"expect"`
	// LinearizableReads makes each ZooKeeper read see all writes that were acknowledged before it.
	// Each read then waits for a round trip between the nodes.
	LinearizableReads bool `toml:"linearizable-reads"`
	// RequireData makes the node refuse to start with an uninitialized data directory. It protects
	// against a data disk that is not mounted.
	RequireData bool `toml:"require-data"`
	// DataInMemory accepts a data directory in RAM, although a reboot erases it.
	DataInMemory bool `toml:"data-in-memory"`
	// Temporary makes a node for tests, which deletes its data when it stops. See temporary.go.
	Temporary bool `toml:"temporary"`
	// SkipBusyPorts lets the node start even if another program is using one of its client ports.
	// The node leaves that listener closed, and opens it once the port is free.
	SkipBusyPorts bool `toml:"skip-busy-ports"`
	// EnforceSettings matters only for a data directory that was created by cairn's first release.
	// That release accepted some settings but ignored them, and by default later releases keep
	// ignoring them on such a directory. If EnforceSettings is true, the node instead applies every
	// setting, or refuses to start if it cannot.
	EnforceSettings bool `toml:"heed-settings"`
	// PublicMetrics serves /metrics without authentication. Otherwise /metrics requires a login
	// once the cluster has users.
	PublicMetrics bool `toml:"public-metrics"`
	// Roles lists the protocols that the node serves: kafka, zookeeper, or both separated by a
	// comma.
	Roles string `toml:"roles"`
	// Witness makes the node a third voter for two data nodes. It stores the znodes and the cluster's
	// secrets, but no partitions. It runs no connectors, and ignores the Kafka settings.
	Witness bool `toml:"witness"`
	// LogLevel is debug, info, warn or error.
	LogLevel string `toml:"log-level"`
	// Memory is the memory limit of the process, such as 512MiB. Empty means a quarter of the
	// memory of the cgroup or the machine.
	Memory string `toml:"memory"`
	// Clock is "trusted" if the operator declares the wall clock correct. The clock then counts as
	// synchronized, but most other nodes can still outvote it.
	Clock string `toml:"clock"`
	// SlowRequests is the threshold, such as 500ms, above which a request is logged as slow. Empty
	// disables this logging.
	SlowRequests string `toml:"slow-requests"`
	// DiskTimeout is how long a disk operation may take before the disk counts as stalled. Empty
	// means 20s.
	DiskTimeout string `toml:"disk-timeout"`
	// SiteFile is the path of a site file, which the cluster applies once.
	SiteFile string `toml:"site-file"`
	// Admin is created unless the cluster has an admin.
	Admin Admin `toml:"admin"`
	// Kafka holds broker settings under Kafka's own names, such as log.retention.hours.
	Kafka map[string]any `toml:"kafka"`
	KafkaSources
	// Connector holds a table of settings for each connector, such as [connector.cloud].
	Connector any `toml:"connector"`

	// Ignored lists the ignored settings: those that are set but have no effect. Finish fills it
	// in.
	Ignored []IgnoredSetting `toml:"-"`
	// NotApplied lists the ignored settings that are a problem for `cairn doctor`.
	NotApplied []IgnoredSetting `toml:"-"`
	// Problems lists the reasons why the node must not start with Kafka's settings. Finish collects
	// them instead of failing, so that one attempt can name them together with the broker's.
	Problems []error `toml:"-"`
	// Quorum is set if controller.quorum.voters has provided Join.
	Quorum Quorum `toml:"-"`

	origins
}

// Default ports: the standard ports of Kafka and ZooKeeper, and two that are specific to cairn.
const (
	kafkaPort     = "9092"
	zookeeperPort = "2181"
	httpPort      = "9600"
	linkPort      = "9601"
)

// Roles of a node.
const (
	RoleKafka     = "kafka"
	RoleZooKeeper = "zookeeper"
)

// Defaults returns the settings of `cairn start` without any file, variable or flag.
func Defaults() Config {
	return Config{
		Data:            "cairn-data",
		KafkaListen:     "127.0.0.1:" + kafkaPort,
		ZooKeeperListen: "127.0.0.1:" + zookeeperPort,
		HTTPListen:      "127.0.0.1:" + httpPort,
		LinkListen:      "127.0.0.1:" + linkPort,
		Roles:           RoleKafka + "," + RoleZooKeeper,
		LogLevel:        "info",
		origins:         origins{given: map[string]bool{}, variables: map[string]string{}, environment: map[string]string{}},
	}
}

// strings returns the string-valued settings, by name.
func (c *Config) strings() map[string]*string {
	return map[string]*string{
		"data": &c.Data, "kafka-listen": &c.KafkaListen, "zookeeper-listen": &c.ZooKeeperListen, "http-listen": &c.HTTPListen,
		"schema-registry-listen": &c.SchemaRegistryListen, "server-properties": &c.ServerProperties,
		"kafka-advertise": &c.KafkaAdvertise, "zoo-cfg": &c.ZooCfg, "roles": &c.Roles, "log-level": &c.LogLevel,
		"mqtt-certificate": &c.MQTTCertificate, "mqtt-key": &c.MQTTKey,
		"mqtt-login": &c.MQTTLogin, "mqtt-keepalive-max": &c.MQTTKeepAliveMax, "floating-ip": &c.FloatingIP,
		"memory": &c.Memory, "clock": &c.Clock, "link-listen": &c.LinkListen, "link-advertise": &c.LinkAdvertise,
		"slow-requests": &c.SlowRequests, "disk-timeout": &c.DiskTimeout, "secret-file": &c.SecretFile, "http-data": &c.HTTPData,
		"site-file": &c.SiteFile, "admin-name": &c.Admin.Name, "admin-password": &c.Admin.Password, "admin-password-file": &c.Admin.PasswordFile,
	}
}

// switches returns the boolean settings, by name.
func (c *Config) switches() map[string]*bool {
	return map[string]*bool{
		"lan": &c.Lan, "linearizable-reads": &c.LinearizableReads, "require-data": &c.RequireData, "skip-busy-ports": &c.SkipBusyPorts,
		"public-metrics": &c.PublicMetrics, "heed-settings": &c.EnforceSettings, "witness": &c.Witness, "kafka-variables": &c.KafkaVariables,
		"data-in-memory": &c.DataInMemory, "temporary": &c.Temporary, "admin-secure": &c.Admin.Secure,
	}
}

// lists returns the settings that Finish splits into lists, by name.
func (c *Config) lists() map[string]*[]string {
	return map[string]*[]string{
		"http-hosts": (*[]string)(&c.HTTPHosts), "mqtt-listen": (*[]string)(&c.MQTTListen), "mqtt-origins": (*[]string)(&c.MQTTOrigins),
		"anonymous": (*[]string)(&c.Anonymous),
	}
}

// Names returns the names of all settings, sorted.
func Names() []string {
	c := Defaults()
	names := slices.AppendSeq(slices.Collect(maps.Keys(c.strings())), maps.Keys(c.switches()))
	names = append(slices.AppendSeq(names, maps.Keys(c.lists())), "kafka", "connector", "join", "box", "node", "expect")
	slices.Sort(names)
	return names
}

// Given reports whether a setting was set by a file, a variable or a flag.
func (c *Config) Given(name string) bool { return c.given[name] }

// Set parses value and assigns it to the named setting, as for a flag or an environment variable.
func (c *Config) Set(name, value string) error {
	if p, ok := c.strings()[name]; ok {
		*p = value
		c.given[name] = true
		c.dataFromVariable = c.dataFromVariable && name != "data"
		return nil
	}
	if name == "box" || name == "node" {
		n, err := strconv.Atoi(value)
		if err != nil {
			return fmt.Errorf("%s is %q, want this node's position in join, starting at 1", name, value)
		}
		c.NodeID, c.given["box"] = n, true
		return nil
	}
	if name == "expect" {
		n, err := strconv.Atoi(value)
		if err != nil {
			return fmt.Errorf("expect is %q, want the initial number of machines in the cluster", value)
		}
		c.Expect, c.given[name] = n, true
		return nil
	}
	if name == "join" {
		c.Join = strings.FieldsFunc(value, func(r rune) bool { return r == ',' || r == ' ' })
		c.given[name] = true
		return nil
	}
	if p, ok := c.lists()[name]; ok {
		*p, c.given[name] = []string{value}, true
		return nil
	}
	if name == "connector" {
		return errors.New("a connector is a table of settings: set them under [connector.NAME] in the configuration file")
	}
	if name == "kafka" {
		return errors.New("kafka is a table of broker settings: set them under [kafka] in the configuration file")
	}
	p, ok := c.switches()[name]
	if !ok {
		return unknownSetting(name)
	}
	on, err := strconv.ParseBool(value)
	if err != nil {
		return fmt.Errorf("%s is %q, want true or false", name, value)
	}
	*p = on
	c.given[name] = true
	return nil
}

// Finish derives the settings that depend on others, then checks all of them.
func (c *Config) Finish() error {
	if err := c.checkTemporary(); err != nil {
		return err
	}
	if c.SecretFile != "" && !c.given["link-listen"] {
		c.LinkListen = ":" + linkPort
	}
	if c.Lan {
		for name, port := range map[string]string{"kafka-listen": kafkaPort, "zookeeper-listen": zookeeperPort, "http-listen": httpPort, "link-listen": linkPort} {
			if !c.given[name] {
				*c.strings()[name] = ":" + port
			}
		}
	}
	c.takeFreePorts()
	if err := c.cleanAddresses(); err != nil {
		return err
	}
	for _, name := range addressSettings {
		if err := checkAddress(name, *c.strings()[name]); err != nil {
			return err
		}
	}
	if err := c.cleanHosts(); err != nil {
		return err
	}
	if err := c.checkJoin(); err != nil {
		return err
	}
	if err := c.finishWitness(); err != nil {
		return err
	}
	if err := c.finishMQTT(); err != nil {
		return err
	}
	if err := c.finishAnonymous(); err != nil {
		return err
	}
	if err := c.readKafkaSources(); err != nil {
		return err
	}
	if err := c.checkTemporaryKafka(); err != nil {
		return err
	}
	if err := c.Admin.check(); err != nil {
		return err
	}
	c.findIgnored()
	for _, role := range strings.Split(c.Roles, ",") {
		if role != RoleKafka && role != RoleZooKeeper {
			return fmt.Errorf("roles: %w", unknown("role", role, []string{RoleKafka, RoleZooKeeper}))
		}
	}
	if c.SchemaRegistryListen != "" && (c.KafkaListen == "" || !strings.Contains(c.Roles, RoleKafka)) {
		return errors.New("schema-registry-listen needs Kafka on this node: set kafka-listen, and include kafka in roles")
	}
	if c.Data == "" {
		return errors.New("data is empty, want a directory")
	}
	if c.Clock != "" && c.Clock != "trusted" {
		return fmt.Errorf("clock is %q, want trusted or an empty value", c.Clock)
	}
	if c.HTTPData != "" && c.HTTPData != "admins" && c.HTTPData != "all" {
		return fmt.Errorf("http-data is %q, want admins or all", c.HTTPData)
	}
	if _, err := c.MemoryBytes(); err != nil {
		return err
	}
	if _, err := c.StalledFrom(); err != nil {
		return err
	}
	if _, err := c.SlowFrom(); err != nil {
		return err
	}
	_, err := c.Level()
	return err
}

// JoinMax is the maximum number of nodes of a cluster.
const JoinMax = 254

func (c *Config) checkJoin() error {
	if c.SecretFile != "" {
		return c.checkSecret()
	}
	switch {
	case c.Expect != 0 && (c.Expect != 1 || len(c.Join) > 0):
		return errors.New("expect requires a join secret: set secret-file too")
	case c.LinkAdvertise != "":
		return errors.New("link-advertise requires a join secret: set secret-file too, or list this node's address in join")
	case len(c.Join) == 0 && (c.given["box"] || c.given["link-listen"]):
		return errors.New("node and link-listen apply only to a cluster: list the addresses of its nodes in join")
	case len(c.Join) == 0:
		return nil
	case c.ZooCfg != "":
		return errors.New("join and zoo-cfg both define the cluster's nodes: set only one of them")
	case len(c.Join) > JoinMax:
		return fmt.Errorf("join lists %d nodes, but a cluster can have at most %d", len(c.Join), JoinMax)
	case c.NodeID < 0 || c.NodeID > len(c.Join) || c.given["box"] && c.NodeID == 0:
		return fmt.Errorf("node is %d, want a position in join from 1 to %d", c.NodeID, len(c.Join))
	case c.LinkListen == "":
		return errors.New("link-listen is empty, but the other nodes of the cluster must be able to reach this node")
	}
	return c.checkJoined()
}

// ErrNodeWithSecret means that node is set, although join does not list the members. With expect, node
// is valid only for a node that is already a member of a static list.
var ErrNodeWithSecret = errors.New("node cannot be combined with secret-file unless it is a position in join and expect is not set: node numbers are otherwise assigned automatically")

// checkSecret validates the cluster settings of a node that uses a join secret. For such a node,
// the Join list need not name all nodes, or this one.
func (c *Config) checkSecret() error {
	host, port, _ := net.SplitHostPort(c.LinkAdvertise)
	switch {
	case c.LinkAdvertise != "" && (host == "" || port == "0" || net.ParseIP(host).IsUnspecified()):
		return fmt.Errorf("link-advertise is %q, want host:port with a host and a nonzero port that other nodes can connect to", c.LinkAdvertise)
	case c.ZooCfg != "":
		return errors.New("secret-file and zoo-cfg both define the cluster's nodes: set only one of them")
	case c.given["box"] && (c.NodeID < 1 || c.NodeID > len(c.Join)):
		return ErrNodeWithSecret
	case len(c.Join) > JoinMax:
		return fmt.Errorf("join lists %d nodes, but a cluster can have at most %d", len(c.Join), JoinMax)
	case c.Expect < 0 || c.Expect > JoinMax:
		return fmt.Errorf("expect is %d, want the initial number of machines in the cluster, at most %d", c.Expect, JoinMax)
	case c.LinkListen == "":
		return errors.New("link-listen is empty, but the other nodes of the cluster must be able to reach this node")
	}
	return c.checkJoined()
}

func (c *Config) checkJoined() error {
	for i, address := range c.Join {
		if err := checkAddress("join", address); err != nil {
			return err
		}
		if host, port, _ := net.SplitHostPort(address); host == "" || port == "0" {
			return fmt.Errorf("join contains %q, want host:port with a host and a nonzero port that other nodes can connect to", address)
		}
		if slices.Contains(c.Join[:i], address) {
			return fmt.Errorf("join lists %s twice", address)
		}
	}
	return nil
}

// HasRole reports whether the node serves a role.
func (c *Config) HasRole(role string) bool { return slices.Contains(strings.Split(c.Roles, ","), role) }

// Level returns the log level.
func (c *Config) Level() (slog.Level, error) {
	var l slog.Level
	if err := l.UnmarshalText([]byte(c.LogLevel)); err != nil {
		return l, fmt.Errorf("log-level is %q, want debug, info, warn or error", c.LogLevel)
	}
	return l, nil
}

// StalledFrom returns the setting disk-timeout, or 0 for the default.
func (c *Config) StalledFrom() (time.Duration, error) {
	if c.DiskTimeout == "" {
		return 0, nil
	}
	d, err := quantity.Duration(c.DiskTimeout)
	if err != nil || d < time.Second || d > time.Hour {
		return 0, fmt.Errorf("disk-timeout is %q, want a duration from 1s to 1h, such as 20s", c.DiskTimeout)
	}
	return d, nil
}

// SlowFrom returns the threshold for logging slow requests, or 0 if that logging is disabled.
func (c *Config) SlowFrom() (time.Duration, error) {
	if c.SlowRequests == "" {
		return 0, nil
	}
	d, err := quantity.Duration(c.SlowRequests)
	if err != nil || d < 0 {
		return 0, fmt.Errorf("slow-requests is %q, want a duration such as 500ms or 2s", c.SlowRequests)
	}
	return d, nil
}

// MemoryBytes returns the memory setting in bytes, or 0 if it is empty.
func (c *Config) MemoryBytes() (uint64, error) {
	if c.Memory == "" {
		return 0, nil
	}
	n, err := quantity.Bytes(c.Memory)
	if err != nil || n == 0 {
		return 0, fmt.Errorf("memory is %q, want a size such as 512MiB or 500MB", c.Memory)
	}
	return uint64(n), nil
}

// KafkaSettings returns the broker settings as strings, keyed by Kafka's names. TOML parses an
// unquoted dotted name as nested tables; KafkaSettings joins the parts again.
func (c *Config) KafkaSettings() (map[string]string, error) {
	out := map[string]string{}
	err := flatten(out, "", c.Kafka)
	return c.withKafkaSources(out), err
}

func flatten(out map[string]string, prefix string, in map[string]any) error {
	for key, value := range in {
		name := settings.BrokerName(prefix + key)
		if list, ok := value.([]any); ok {
			var err error
			if value, err = joinList(name, list); err != nil {
				return err
			}
		}
		switch v := value.(type) {
		case map[string]any:
			if err := flatten(out, prefix+key+".", v); err != nil {
				return err
			}
		case string, bool, int64, float64:
			text := quantity.WithoutUnit(name, fmt.Sprint(v))
			if other, ok := out[name]; ok && other != text {
				return fmt.Errorf("kafka setting %s is set twice, with different values: remove one", name)
			}
			if err := misplaced("kafka", name); err != nil {
				return err
			}
			out[name] = text
		default:
			return fmt.Errorf("kafka setting %s is a %T, want a string, a number or a boolean", name, value)
		}
	}
	return nil
}

func checkAddress(name, address string) error {
	if address == "" {
		return nil
	}
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return fmt.Errorf("%s is %q, want host:port: %w", name, address, err)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil {
		return fmt.Errorf("%s is %q: port %q is not in 0..65535", name, address, port)
	} else if n == 0 && name == "kafka-advertise" {
		return fmt.Errorf("%s is %q: clients cannot connect to port 0", name, address)
	}
	return nil
}
