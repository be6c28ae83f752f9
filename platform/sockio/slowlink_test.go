package sockio

import (
	"bytes"
	"errors"
	"io"
	"net"
	"testing"
	"time"
)

// The peer reads only after a timeout, and each time too little to finish.
func TestPatientWriterContinuesWhileThePeerAcknowledges(t *testing.T) {
	const size, step = 24 << 20, 1 << 20
	content := pattern(size)
	for name, pair := range map[string]func(testing.TB) (net.Conn, net.Conn){"tcp": tcpPair, "tls": tlsPair} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server, client := pair(t)
			greeting := receive(client, 1) // completes the TLS handshake
			if _, err := server.Write([]byte{0}); err != nil {
				t.Fatal(err)
			}
			<-greeting
			var got bytes.Buffer
			reads := 0
			w := NewWriter(server, Config{StallTimeout: 300 * time.Millisecond, AllowSlow: func() bool {
				if reads++; reads <= 8 {
					_ = client.SetReadDeadline(time.Now().Add(time.Second))
					_, _ = io.CopyN(&got, client, step) // the socket buffers may hold less
				}
				return true
			}})
			_, err := w.Send([]Part{{File: osFile(t, content), Length: size}})
			if !errors.Is(err, ErrStalled) || reads < 2 || !bytes.HasPrefix(content, got.Bytes()) {
				t.Errorf("after %d timeouts and %d bytes: %v", reads, got.Len(), err)
			}
		})
	}
}
