package gateway

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
)

const handshake = "GET /any HTTP/1.1\r\nHost: rebound.example\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n" +
	"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Protocol: mqtt\r\n"

// scripted is a connection whose client has sent all its bytes.
type scripted struct {
	net.Conn
	in  io.Reader
	out bytes.Buffer
}

func (s *scripted) Read(p []byte) (int, error)  { return s.in.Read(p) }
func (s *scripted) Write(p []byte) (int, error) { return s.out.Write(p) }
func (s *scripted) Close() error                { return nil }

func exchange(request string) (response, stream string) {
	c := &scripted{in: strings.NewReader(request)}
	if s, err := upgrade(c, origins{[]string{"*.plant.example"}, netip.MustParseAddr("192.0.2.1")}); err == nil {
		all, _ := io.ReadAll(s)
		s.finish()
		stream = string(all)
	}
	return c.out.String(), stream
}

func TestOnlyKnownPagesMayConnect(t *testing.T) {
	const page = "User-Agent: Mozilla/5.0\r\nOrigin: "
	for headers, status := range map[string]string{
		"Origin: file://": "101", page + "http://192.0.2.1:1880": "101", page + "https://A.b.plant.example": "101",
		page + "http://rebound.example": "403", page + "null": "403", page + "http://localhost": "403", page + "http://myplant.example": "403",
		"Accept-Language: de\r\nOrigin: http://192.0.2.2": "403", "Cookie: " + strings.Repeat("x", requestBytesMax): "400",
	} {
		if got, _ := exchange(handshake + headers + "\r\n\r\n"); !strings.HasPrefix(got, "HTTP/1.1 "+status) {
			t.Errorf("%.80q: got %q, want status %s", headers, got, status)
		}
	}
}

func TestPagesWithoutAHostNeedTheirOwnEntry(t *testing.T) {
	for entry, allowed := range map[string]string{"file": "file://", "null": "null", "*.example": "http://a.example"} {
		for _, origin := range []string{"file://", "null", "http://a.example"} {
			header := http.Header{"User-Agent": {"Mozilla/5.0"}, "Origin": {origin}}
			if got := (origins{listed: []string{entry}}).allow(header); got != (origin == allowed) {
				t.Errorf("the entry %s allows %s: %v", entry, origin, got)
			}
		}
	}
}

func TestBinaryMessagesFormOneStream(t *testing.T) {
	const binary, text = "\x82\x82\x00\x00\x00\x00ab", "\x81\x81\x00\x00\x00\x00c"
	if _, got := exchange(handshake + "\r\n" + strings.Repeat(binary, 3000) + text + binary); got != strings.Repeat("ab", 3000) {
		t.Errorf("read %d bytes, want the 6000 before the text message", len(got))
	}
}

func FuzzUpgrade(f *testing.F) {
	f.Add(handshake + "\r\n\x82\x82\x00\x00\x00\x00ab")
	f.Add("GET / HTTP/1.0\r\n\r\n")
	f.Fuzz(func(t *testing.T, request string) {
		if got, stream := exchange(request); !strings.HasPrefix(got, "HTTP/1.1 ") || stream != "" && !strings.HasPrefix(got, "HTTP/1.1 101") {
			t.Errorf("response %q, stream %q", got, stream)
		}
	})
}
