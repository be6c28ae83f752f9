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
		reason error
	}{
		"truncated":        {string(good[:12]), io.ErrUnexpectedEOF},
		"another protocol": {"GET / HTTP/1.1\r\n\r\n", errWrongProtocol},
		"another version":  {helloMagic + "\x09", verdictVersion},
	} {
		t.Run(name, func(t *testing.T) {
			logged, deps := make(lines, 10), testDeps()
			deps.Observer = observe.New(slog.New(slog.NewTextHandler(logged, &slog.HandlerOptions{Level: slog.LevelWarn})))
			l := beginOn(t, testConfig(1), deps, &room{})
			l.Start()
			_ = hail(t, l, []byte(c.sent)).(*net.TCPConn).CloseWrite() // fails if the node has already closed it
			select {
			case line := <-logged:
				if !strings.HasSuffix(line, `reason="`+c.reason.Error()+"\"\n") {
					t.Errorf("logged %q, want only the reason %q", line, c.reason)
				}
			case <-time.After(10 * time.Second):
				t.Fatal("the rejection is not logged")
			}
		})
	}
}
