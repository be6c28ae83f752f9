package node

import (
	"context"
	"io"
	"net"
	"net/netip"
	"path"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/broker"
	"cairn/engine/control/bootstrap/formation"
	"cairn/engine/ensemble/zkserver/zoocfg"
	"cairn/engine/kafka/settings"
	"cairn/engine/link"
	"cairn/engine/servicekit/service"
	"cairn/platform/appliance/status"
	"cairn/platform/clock"
	"cairn/platform/host"
	"cairn/platform/identity"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/vfs"
)

// Config configures a node.
type Config struct {
	// Version is the human-readable version of this binary.
	Version string
	// Data is the node's data directory.
	Data string
	// Kafka configures the broker; nil disables it.
	Kafka *broker.OperatorSettings
	// Witness, if not nil, makes the node a witness. Kafka must then be nil.
	Witness *Witness
	// ZooKeeper configures the server for ZooKeeper clients; nil disables it. The replicated tree
	// exists in either case.
	ZooKeeper *ZooKeeper
	// MQTT configures the MQTT server, which needs Kafka.
	MQTT MQTT
	// FloatingIP, if valid, is an address that one node holds at a time. It needs Kafka.
	FloatingIP netip.Addr
	// Ensemble lists the members of the cluster. If it is nil, they come from cluster.json in the
	// data directory. Without that file, the node is standalone.
	Ensemble *formation.Ensemble
	// HTTP is the address of the HTTP listener; empty disables it.
	HTTP string
	// HTTPHosts are the names by which browsers may reach that listener, besides the node's own.
	HTTPHosts []string
	// HTTPData is the setting http-data: "admins", "all", or empty to let the data directory decide.
	HTTPData string
	// SchemaRegistry is the listen address of the schema registry; empty disables it.
	SchemaRegistry string
	// HTTPLogin requires remote HTTP clients to log in even if the cluster has inherited access
	// without a login.
	HTTPLogin bool
	// Anonymous lists the protocols that other machines may use without TLS, a login or an ACL.
	Anonymous []string
	// GenerateCredentials makes the node create an admin and a join secret when its cluster first
	// listens on the network.
	GenerateCredentials bool
	// EnforceSettings matters only for a data directory created by cairn's first release. That
	// release ignored some settings, and by default they stay ignored on such a directory.
	// EnforceSettings enforces them (see datadir.Identity.Strict).
	EnforceSettings bool
	// PublicMetrics serves /metrics without a login. Otherwise /metrics requires a login once the
	// cluster has users.
	PublicMetrics bool
	// Limits are the node's resource limits.
	Limits limits.Limits
	// CPUs is the number of CPUs that the node may use.
	CPUs int
	// ClockTrusted means that the operator guarantees that the wall clock is correct.
	ClockTrusted bool
	// DataInMemory means that the operator expects the data to be lost at a reboot.
	DataInMemory bool
	// SlowRequests is the threshold for logging a client request as slow; 0 disables that log.
	SlowRequests time.Duration
	// DiskTimeout is the age at which unfinished I/O makes the node give up its roles; 0 means 20 s.
	DiskTimeout time.Duration
	// Secret is the join secret, or nil. Nodes that share this secret find each other and form a
	// cluster automatically. If the cluster has since rotated the secret, the new secret applies.
	Secret *identity.Secret
	// SecureLink makes the members of a static list require TLS and their keys of each other as soon
	// as all of them have started, as `cairn cluster invite` does.
	SecureLink bool
	// Expect is the number of machines that the settings give a new cluster, or 0.
	Expect int
	// LinkAdvertise is the host:port at which other nodes reach this node; empty means automatic.
	LinkAdvertise string
	// Ignored lists settings that the caller has found to be configured but ignored. They appear in
	// `cairn doctor` and in /metrics.
	Ignored []settings.IgnoredSetting
	// Connectors has the settings of this node's own connectors, by name, as read from ConnectorFile.
	Connectors    map[string]map[string]string
	ConnectorFile string
	// Provisioning is what the node sets up in its cluster. Creating the admin needs Deps.Socket.
	Provisioning Provisioning

	adjust Adjust // see With
}

// Provisioning has the settings that concern the whole cluster.
type Provisioning = service.Provisioning

// MQTT configures the listeners for MQTT clients.
type MQTT = service.MQTT

// ZooKeeper configures the server for ZooKeeper clients.
type ZooKeeper struct {
	// Listen is the address of the client port.
	Listen string
	// Login requires clients to authenticate. It is ignored if File is set.
	Login bool
	// File is a parsed zoo.cfg, or nil for cairn's defaults.
	File *zoocfg.Config
	// LinearizableReads makes each read wait for a round trip to a quorum. File can also enable it.
	LinearizableReads bool
}

// Deps are a node's connections to the outside world. Tests and the simulation replace them.
type Deps struct {
	Runtime  mailbox.Runtime
	Clock    clock.Clock
	FS       vfs.FS
	Observer *observe.Observer
	Random   io.Reader
	// Listen opens a listener. It may block until a network interface has the requested address.
	Listen func(network, address string) (net.Listener, error)
	// ListenNow is like Listen, but returns discovery.ErrNotYet instead of blocking. It is used for
	// listeners whose address an ensemble reconfiguration can change. If it is nil, Listen is used.
	ListenNow func(network, address string) (net.Listener, error)
	// Dial opens every outbound connection: to other nodes, and for connectors, notifications and
	// fleet reports. If it is nil, the node uses the machine's network.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Socket opens the Unix socket, on which local programs need no login; nil disables it.
	Socket func() (net.Listener, error)
	// IsOperator is httpserver.Config.IsOperator. If it is nil, the node asks the kernel.
	IsOperator func(client, server netip.AddrPort) bool
	// Link creates the transport between nodes. If it is nil, link.New is used with Listen and
	// Dial.
	Link func(link.Config) (Link, error)
	// Networks returns the machine's reachable addresses, each with its prefix length. If it is
	// nil, the node does not track address changes.
	Networks func() []netip.Prefix
	// Find, if not nil, queries the LAN once for other nodes.
	Find func(found func(cluster string, node uint64, address string))
	// FindMachines, if not nil, blocks for one search for machines that may have a join secret, and
	// returns their addresses. A member uses it to detect a second cluster.
	FindMachines func(context.Context, identity.Secret) []string
	// FindClaim, if not nil, searches the LAN once for a cluster that lists this machine. It reports the
	// address of a member, or "" to retract one. An unused standalone node then refuses clients.
	FindClaim func(ctx context.Context, claimed func(member string))
	// ChecksAdvertised makes the node connect to its advertised Kafka addresses, to notice another broker there.
	ChecksAdvertised bool
	// NotApplied, if not nil, returns what has been added to Config.Ignored since the start.
	NotApplied func() []settings.IgnoredSetting
	// Host is the root of the /proc and /sys trees in which the node monitors resource pressure;
	// empty disables monitoring.
	Host host.Root
	// Tight, if not nil, is called once a minute. Its argument is true if the machine is low on
	// memory.
	Tight func(is bool)
	// Synchronised reports whether the wall clock is synchronised. If it is nil, the node asks the
	// kernel (clock.Synchronised).
	Synchronised func() bool
	// Appliance manages the machine. It is nil unless the node runs the cairn image.
	Appliance *status.Operations
	// UpdateKept, if not nil, is closed once the running version can no longer be rolled back
	// automatically. Until then, the cluster refuses changes that an older release would not support.
	UpdateKept <-chan struct{}
	// Image is true on a machine that runs the cairn image. A cluster that such a machine creates on an
	// SD card or eMMC gets a target life.
	Image bool
}

// TakeFile configures the node from a zoo.cfg. The node keeps its data in the subdirectory "cairn"
// of ZooKeeper's dataDir.
func (c *Config) TakeFile(f *zoocfg.Config) {
	c.Data = path.Join(f.DataDir, "cairn")
	c.HTTP = ""
	if f.Admin.Enabled {
		c.HTTP = f.Admin.Address
	}
	c.ZooKeeper = &ZooKeeper{Listen: f.ClientAddress, File: f}
	c.Ensemble = formation.FromFile(f)
	if c.Ensemble != nil && f.ListenOnAllIPs {
		_, port, _ := net.SplitHostPort(c.Ensemble.Listen) // FromFile always returns host:port
		c.Ensemble.Listen = ":" + port
	}
}

// MayLack reports whether a listen address is optional, so that the node starts even if it cannot
// listen there. Two addresses of a zoo.cfg are optional:
//
//   - The AdminServer of a node in an ensemble, as in ZooKeeper (QuorumPeer.start).
//   - The port of the Prometheus provider. Metrics are not essential, and another program may be
//     using that port.
func (c *Config) MayLack(address string) bool {
	f := c.zooCfg()
	return f != nil && address != "" && (address == f.MetricsAddress || address == f.Admin.Address && c.Ensemble != nil)
}

// zooCfg returns the zoo.cfg that configures the node, or nil.
func (c *Config) zooCfg() *zoocfg.Config {
	if c.ZooKeeper == nil {
		return nil
	}
	return c.ZooKeeper.File
}
