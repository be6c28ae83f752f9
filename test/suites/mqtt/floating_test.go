//go:build mqtt

package mqtt

import (
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/test/budget"
	"cairn/test/harness"
	"cairn/test/nodes/box"
)

var moves = flag.Int("mqtt.moves", 3, "how often TestFloatingAddress repeats each fault")

// Machine N has the address subnet+N, and the test itself has testerIP.
const (
	subnet     = "192.0.2."
	floatingIP = subnet + "50"
	testerIP   = subnet + "100"
)

// lan is a cluster whose nodes have network namespaces on one bridge.
type lan struct {
	*cluster
	enter [][]string // the command prefix for each node's namespace
}

func (l *lan) ip(format string, args ...any) {
	l.t.Helper()
	harness.Output(l.t, fmt.Sprintf(format, args...), "ip", "-batch", "-")
}

func newLAN(t *testing.T, nodes int, prefix ...string) *lan {
	return newLANOf(t, harness.Config{Nodes: nodes, Prefix: prefix})
}

func newLANOf(t *testing.T, cfg harness.Config) *lan {
	nodes := cfg.Nodes
	l := &lan{cluster: &cluster{Cluster: harness.NewCluster(t, harness.Config{Name: "unused"}), t: t}}
	l.Nodes = nil
	// Without its own MAC address, a bridge takes that of a port.
	l.ip("link add lan address 02:00:00:00:00:01 up type bridge\naddress add %s/24 dev lan\n", testerIP)
	t.Cleanup(func() { l.remove("lan") })
	var members []string
	for id := 1; id <= nodes; id++ {
		members = append(members, fmt.Sprint(subnet, id, ":9601"))
	}
	secret := l.File("secret", harness.Output(t, "", harness.Binary(t), "cluster", "secret", "new"))
	for id := 1; id <= nodes; id++ {
		l.enter = append(l.enter, l.addMachine(id))
		flags := []string{"--kafka-listen", ":9092", "--http-listen", ":9600", "--floating-ip", floatingIP, "--anonymous"}
		if nodes > 1 {
			flags = append(flags, "--join", strings.Join(members, ","), "--secret-file", secret)
		}
		n := l.Add(harness.Config{Prefix: slices.Concat(l.enter[id-1], cfg.Prefix), Flags: append(flags, cfg.Flags...), DiskBytes: cfg.DiskBytes})
		n.Configure(`mqtt-listen = ":1883"`)
		n.Kafka, n.HTTP = fmt.Sprint(subnet, id, ":9092"), fmt.Sprint(subnet, id, ":9600")
	}
	return l
}

// remove deletes a link at once, so that the next test can use its name.
func (l *lan) remove(link string) {
	_, err := harness.Run(exec.Command("ip", "link", "delete", link), "")
	harness.Must(l.t, err)
}

func (l *lan) addMachine(id int) (enter []string) {
	pid := strconv.Itoa(harness.Spawn(l.t, "unshare", "--net", "sleep", "infinity").PID())
	own, _ := os.Readlink("/proc/self/ns/net")
	harness.Until(l.t, "the namespace", func() bool {
		other, err := os.Readlink("/proc/" + pid + "/ns/net")
		return err == nil && other != own
	})
	l.ip("link add port%d master lan up type veth peer name eth0 netns %s\n", id, pid)
	l.t.Cleanup(func() { l.remove(fmt.Sprint("port", id)) })
	enter = []string{"nsenter", "--target", pid, "--net"}
	harness.Output(l.t, fmt.Sprintf("link set lo up\nlink set eth0 up\naddress add %s%d/24 dev eth0\n", subnet, id), slices.Concat(enter, []string{"ip", "-batch", "-"})...)
	return enter
}

// holders asks each machine's kernel.
func (l *lan) holders() (all []*harness.Node) {
	for i, enter := range l.enter {
		if strings.Contains(harness.Output(l.t, "", slices.Concat(enter, []string{"ip", "-4", "address"})...), floatingIP+"/") {
			all = append(all, l.Nodes[i])
		}
	}
	return all
}

// settle waits until only the hub's node has the address.
func (l *lan) settle() *harness.Node {
	l.t.Helper()
	l.awaitInSync()
	return l.settleOn(l.hub)
}

func (l *lan) settleOn(want func() *harness.Node) (holder *harness.Node) {
	l.t.Helper()
	harness.Until(l.t, "one holder", func() bool {
		holder = want()
		return slices.Equal(l.holders(), []*harness.Node{holder})
	})
	return holder
}

// The device has no timeout for acknowledgements, so it depends on a reset from the new holder.
func TestFloatingAddress(t *testing.T) {
	l := newLAN(t, 3)
	l.Start()
	l.settle()
	only := []string{floatingIP + ":1883"}
	reader := newSubscriber(t, only[0], "reader", 2)
	device := startPublisher(t, only, "device", 2)
	for _, fault := range slices.Repeat([]string{"power cut", "crash", "partition", "stop"}, *moves) {
		holder := l.settle()
		awaitProgress(t, device)
		start := time.Now()
		switch fault {
		case "power cut": // no reset reaches the device or the other nodes
			l.ip("link set port%d down\n", holder.ID)
			l.Kill(holder)
		case "crash":
			l.Kill(holder)
		case "partition": // the machine keeps its carrier
			l.ip("link set port%d nomaster\n", holder.ID)
		case "stop":
			l.Stop(holder)
		}
		awaitProgress(t, device)
		harness.Must(t, budget.CheckTime("the device continues after a "+fault, time.Since(start), budget.FloatingAddress))
		harness.Until(t, "the old holder to lose the address", func() bool { return !slices.Contains(l.holders(), holder) })
		l.ip("link set port%d master lan up\n", holder.ID)
		if !holder.Running() {
			l.Start(holder)
		}
		awaitOutput(t, holder, "holds the floating address", "doctor", "--json")
	}
	l.settle()
	keepConnected(t, only, reader.id, reader.serve)
	reader.awaitAll(t, device)
}

func TestFloatingAddressStaysWithTheNodeThatListens(t *testing.T) {
	l := newLAN(t, 3)
	listening := l.Nodes[2]
	l.Nodes[0].Configure("")
	l.Nodes[1].Configure("")
	l.Start()
	l.awaitInSync()
	l.Stop(listening)
	l.settleOn(l.hub)
	l.Start(listening)
	l.settleOn(func() *harness.Node { return listening })
	harness.Must(t, connect(t, floatingIP+":1883", login{}).publish("a"))
}

func TestNewNodesDoNotTakeTheHolderForAnotherMachine(t *testing.T) {
	l := newLAN(t, 3)
	l.Start()
	l.settle()
	for _, n := range l.Nodes {
		awaitOutput(t, n, "holds the floating address", "doctor", "--json")
		logged, err := os.ReadFile(n.Log)
		harness.Must(t, err)
		if strings.Contains(string(logged), "choose an unused address") {
			t.Errorf("node %d has reported a foreign machine", n.ID)
		}
	}
}

func TestFloatingAddressServesOtherProtocols(t *testing.T) {
	l := newLAN(t, 1)
	l.Start()
	l.settle()
	harness.Until(t, "HTTP", func() bool { return box.Ready(floatingIP + ":9600") })
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(harness.Context(t), l.Kafka(kgo.SeedBrokers(floatingIP+":9092")))
	if err != nil || metadata.Brokers[0].Host != subnet+"1" {
		t.Fatalf("Kafka should advertise the node's own address: %+v, %v", metadata, err)
	}
	l.awaitAnnounced("_mqtt._tcp.local.")
	l.Secure()
	harness.Must(t, connect(t, floatingIP+":1883", login{user: harness.Admin, password: harness.Password, tls: l.TLS}).publish("a"))
	l.awaitAnnounced("_secure-mqtt._tcp.local.")
}

// awaitAnnounced checks that mDNS leads to the MQTT port of the node's own address.
func (l *lan) awaitAnnounced(service string) {
	socket, err := net.ListenPacket("udp4", testerIP+":0")
	harness.Must(l.t, err)
	defer socket.Close()
	query, _ := new(dns.Msg).SetQuestion(service, dns.TypePTR).Pack()
	harness.Eventually(l.t, service, func() error {
		socket.SetDeadline(time.Now().Add(time.Second))
		socket.WriteTo(query, &net.UDPAddr{IP: net.IPv4(224, 0, 0, 251), Port: 5353})
		response, buffer := new(dns.Msg), make([]byte, 1500)
		n, _, _ := socket.ReadFrom(buffer)
		response.Unpack(buffer[:n])
		text := response.String()
		return harness.Expect(strings.Contains(text, " 1883 ") && strings.Contains(text, subnet+"1") && !strings.Contains(text, floatingIP), "the response is %s", text)
	})
}

func TestFloatingAddressIsNotTakenFromAnotherMachine(t *testing.T) {
	l := newLAN(t, 1)
	l.ip("address add %s/24 dev lan\n", floatingIP)
	l.Start()
	awaitOutput(t, l.Any(), "the machine 02:00:00:00:00:01 uses it", "doctor", "--json")
	harness.Must(t, harness.Expect(l.holders() == nil, "the node has taken the address"))
	l.ip("address delete %s/24 dev lan\n", floatingIP)
	l.settle()
}

func TestFloatingAddressReportsMissingPrivileges(t *testing.T) {
	l := newLAN(t, 1, "setpriv", "--bounding-set", "-net_admin", "--inh-caps", "-net_admin")
	l.Start()
	awaitOutput(t, l.Any(), "needs CAP_NET_ADMIN", "doctor", "--json")
}
