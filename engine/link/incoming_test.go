package link

import (
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"cairn/platform/observe"
)

// Only an unknown version is logged as an incompatible version.
func TestARejectedHelloIsLoggedWithItsCause(t *testing.T) {
	good := hello{protocol: Raft, kind: kindBulk, from: 2, to: 1, cluster: "test"}.append(nil)
	for name, c := range map[string]struct {
		sent   string
		reason string
	}{
		"truncated":        {string(good[:12]), "read the handshake: unexpected EOF"},
		"another protocol": {"GET / HTTP/1.1\r\n\r\n", errWrongProtocol.Error()},
		"another version":  {helloMagic + "\x09", verdictVersion.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			logged, deps := make(lines, 10), testDeps()
			deps.Observer = observe.New(slog.New(slog.NewTextHandler(logged, &slog.HandlerOptions{Level: slog.LevelWarn})))
			l := beginOn(t, testConfig(1), deps, &space{})
			l.Start()
			_ = hail(t, l, []byte(c.sent)).(*net.TCPConn).CloseWrite() // fails if the node has already closed it
			select {
			case line := <-logged:
				if !strings.HasSuffix(line, `reason="`+c.reason+"\"\n") {
					t.Errorf("logged %q, want only the reason %q", line, c.reason)
				}
			case <-time.After(10 * time.Second):
				t.Fatal("the rejection is not logged")
			}
		})
	}
}

func TestATruncatedHelloGetsNoVerdict(t *testing.T) {
	l := beginOn(t, testConfig(1), testDeps(), &space{})
	l.Start()
	c := hail(t, l, []byte(helloMagic+string(rune(helloVersion))+"x"))
	if err := c.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if response, err := io.ReadAll(c); err != nil || len(response) != 0 {
		t.Errorf("response %x, error %v", response, err)
	}
}
