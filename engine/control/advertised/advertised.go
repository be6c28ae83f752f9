// Package advertised notices that an advertised Kafka address leads to another broker. Clients that
// bootstrap from this node then use that broker's cluster without any error. It happens if a node gets
// the server.properties of a Kafka broker that still runs.
//
// A Monitor connects to each configured address, and sends an ApiVersions request that names this
// cluster and node (KIP-1242). That request needs no login, and only this node accepts it. If the
// responder lacks that version, the Monitor asks for its cluster ID, because it may be a proxy for this
// node. An address that does not respond is no finding, because a node behind NAT may not reach its own
// address. The package owns one goroutine.
package advertised

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/base/backoff"
	"cairn/engine/control/doctor"
	"cairn/engine/kafka/settings"
)

const (
	probeTimeout = 5 * time.Second
	// interval is the pause between checks. It is foreignInterval while there is a finding, which should
	// end soon after the other broker stops.
	interval        = time.Minute
	foreignInterval = 5 * time.Second
	// identifyingVersion is the first version of ApiVersions that names a cluster and a node.
	identifyingVersion = 5
	// metadataVersion has the cluster ID, and every Kafka since 0.11 serves it.
	metadataVersion  = 4
	responseBytesMax = 1 << 20
)

// Deps are the dependencies of a Monitor.
type Deps struct {
	NodeID    int32
	ClusterID func() string
	// Listeners are the node's Kafka listeners.
	Listeners []settings.Listener
	// Bound returns the addresses of all the node's listeners.
	Bound func() []net.Addr
	Dial  func(ctx context.Context, network, address string) (net.Conn, error)
	Log   *slog.Logger
}

// Monitor checks the advertised addresses of one node.
type Monitor struct {
	deps Deps

	mu      sync.Mutex // protects foreign; nothing blocks while it is held
	foreign []string   // the addresses at which another broker has responded; never modified
}

// New returns a Monitor, or nil if no listener has an advertised host.
func New(deps Deps) *Monitor {
	deps.Listeners = slices.DeleteFunc(slices.Clone(deps.Listeners), func(l settings.Listener) bool { return l.AdvertisedHost == "" })
	if len(deps.Listeners) == 0 {
		return nil
	}
	return &Monitor{deps: deps}
}

// Run checks the addresses from the time at which ready is closed until the context ends.
func (m *Monitor) Run(ctx context.Context, ready <-chan struct{}) {
	select {
	case <-ready:
	case <-ctx.Done():
		return
	}
	for {
		pause := interval
		if m.check(ctx) {
			pause = foreignInterval
		}
		if !backoff.Sleep(ctx, pause) {
			return
		}
	}
}

// Facts implements health.FactSource.
func (m *Monitor) Facts() func(*doctor.Facts) {
	m.mu.Lock()
	defer m.mu.Unlock()
	foreign := m.foreign
	return func(f *doctor.Facts) { f.Network.Foreign = foreign }
}

// check probes all addresses, and reports whether any leads to another broker.
func (m *Monitor) check(ctx context.Context) bool {
	var foreign []string
	for _, l := range m.deps.Listeners {
		address := net.JoinHostPort(l.AdvertisedHost, strconv.Itoa(int(l.AdvertisedPort)))
		if m.isForeign(ctx, address, l) {
			foreign = append(foreign, address)
		}
	}
	m.mu.Lock()
	before := m.foreign
	m.foreign = foreign
	m.mu.Unlock()
	for _, address := range foreign {
		if !slices.Contains(before, address) {
			m.deps.Log.Error("this node advertises the address of another Kafka broker, so its clients read and write there; "+
				"change advertised.listeners or kafka-advertise", "address", address)
		}
	}
	return len(foreign) > 0
}

func (m *Monitor) isForeign(ctx context.Context, address string, l settings.Listener) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := m.deps.Dial(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer conn.Close()
	if m.isOwn(conn) {
		return false
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	var stream io.ReadWriter = conn
	if l.TLS() {
		// The request holds no secret, and the other broker's certificate may be from any CA.
		stream = tls.Client(conn, &tls.Config{ServerName: l.AdvertisedHost, InsecureSkipVerify: true}) //nolint:gosec // see above
	}
	switch m.identify(stream) {
	case kerr.RebootstrapRequired.Code:
		return true
	case kerr.UnsupportedVersion.Code:
		return !l.Login() && m.isOtherCluster(stream)
	}
	return false
}

// isOwn reports whether a connection ends at one of this node's listeners, which need not speak Kafka:
// in a container, the port that the host publishes for Kafka may have another use.
func (m *Monitor) isOwn(conn net.Conn) bool {
	from, _ := conn.LocalAddr().(*net.TCPAddr)
	to, _ := conn.RemoteAddr().(*net.TCPAddr)
	if from == nil || to == nil {
		return false
	}
	onThisMachine := to.IP.IsLoopback() || to.IP.Equal(from.IP)
	return slices.ContainsFunc(m.deps.Bound(), func(a net.Addr) bool {
		at, ok := a.(*net.TCPAddr)
		return ok && at.Port == to.Port && (at.IP.Equal(to.IP) || (at.IP.IsUnspecified() && onThisMachine))
	})
}

// identify names this node in an ApiVersions request. It returns the error code, with which every
// version of the response begins, or 0 without a response.
func (m *Monitor) identify(stream io.ReadWriter) int16 {
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version = identifyingVersion
	req.ClientSoftwareName, req.ClientSoftwareVersion = "cairn", "1"
	req.ClusterID, req.NodeID = new(m.deps.ClusterID()), m.deps.NodeID
	body := roundTrip(stream, req)
	if len(body) < 2 {
		return 0
	}
	return int16(binary.BigEndian.Uint16(body))
}

// isOtherCluster reports whether a broker states a cluster ID other than this node's.
func (m *Monitor) isOtherCluster(stream io.ReadWriter) bool {
	req := &kmsg.MetadataRequest{Version: metadataVersion, Topics: []kmsg.MetadataRequestTopic{}}
	resp := &kmsg.MetadataResponse{Version: metadataVersion}
	if resp.ReadFrom(roundTrip(stream, req)) != nil || resp.ClusterID == nil {
		return false
	}
	return *resp.ClusterID != "" && *resp.ClusterID != m.deps.ClusterID()
}

// roundTrip sends a request, and returns the body of the response, or nil. The response must be
//
//	| size int32 | correlation ID int32 | body |
func roundTrip(stream io.ReadWriter, req kmsg.Request) []byte {
	const correlationID = 0x63616972
	if _, err := stream.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(settings.AddressCheckClientID)).AppendRequest(nil, req, correlationID)); err != nil {
		return nil
	}
	var head [8]byte
	if _, err := io.ReadFull(stream, head[:]); err != nil || binary.BigEndian.Uint32(head[4:]) != correlationID {
		return nil
	}
	size := binary.BigEndian.Uint32(head[:])
	if size < 4 || size > responseBytesMax {
		return nil
	}
	body := make([]byte, size-4)
	if _, err := io.ReadFull(stream, body); err != nil {
		return nil
	}
	return body
}
