package advertised

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/control/doctor"
	"cairn/engine/kafka/settings"
)

// brokerWith returns a connection to a broker that responds to ApiVersions with an error code, and
// then to Metadata with a cluster ID.
func brokerWith(code int16, cluster string) net.Conn {
	client, server := net.Pipe()
	metadata := kmsg.MetadataResponse{Version: metadataVersion, ClusterID: &cluster}
	go func() {
		defer server.Close()
		request := make([]byte, 1024)
		for _, body := range [][]byte{binary.BigEndian.AppendUint16(nil, uint16(code)), metadata.AppendTo(nil)} {
			if _, err := io.ReadAtLeast(server, request, 12); err == nil {
				_, _ = server.Write(slices.Concat(binary.BigEndian.AppendUint32(nil, uint32(4+len(body))), request[8:12], body))
			}
		}
	}()
	return client
}

func TestAnAddressOfAnotherBrokerIsReported(t *testing.T) {
	codes := map[string]int16{"own:9092": 0, "proxy:9092": kerr.UnsupportedVersion.Code, "kafka:9092": kerr.UnsupportedVersion.Code, "cairn:9092": kerr.RebootstrapRequired.Code}
	var log bytes.Buffer
	deps := Deps{
		NodeID: 1, ClusterID: func() string { return "id" }, Log: slog.New(slog.NewTextHandler(&log, nil)),
		Dial: func(_ context.Context, _, address string) (net.Conn, error) {
			code, runs := codes[address]
			if !runs {
				return nil, syscall.ECONNREFUSED
			}
			return brokerWith(code, map[string]string{"proxy:9092": "id", "kafka:9092": "other"}[address]), nil
		},
	}
	for _, host := range []string{"", "own", "proxy", "kafka", "cairn", "nat"} {
		deps.Listeners = append(deps.Listeners, settings.Listener{Protocol: settings.Plaintext, AdvertisedHost: host, AdvertisedPort: 9092})
	}
	m := New(deps)
	expect := func(want ...string) {
		t.Helper()
		m.check(t.Context())
		var f doctor.Facts
		m.Facts()(&f)
		if !slices.Equal(f.Network.Foreign, want) {
			t.Errorf("got %q, want %q", f.Network.Foreign, want)
		}
	}
	expect("kafka:9092", "cairn:9092")
	delete(codes, "kafka:9092")
	expect("cairn:9092")
	if got := strings.Count(log.String(), "level=ERROR"); got != 2 {
		t.Errorf("got %d entries, want one for each address:\n%s", got, &log)
	}
}

func TestTheNodesOwnPortGetsNoRequest(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	New(Deps{
		ClusterID: func() string { t.Error("a request was made"); return "" },
		Listeners: []settings.Listener{{AdvertisedHost: "127.0.0.1", AdvertisedPort: int32(l.Addr().(*net.TCPAddr).Port)}},
		Bound:     func() []net.Addr { return []net.Addr{l.Addr()} },
		Dial:      new(net.Dialer).DialContext,
	}).check(t.Context())
}
