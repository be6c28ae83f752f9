// Package peertest has a proxy on the loopback interface. It is for tests only, and its goroutines
// end with the test.
package peertest

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
)

// Server is a proxy that resolves every host to 127.0.0.1.
type Server struct {
	URL string
	// Tunnels counts the connections that the proxy has forwarded.
	Tunnels atomic.Int64

	user, password string
}

// Proxy starts a proxy with the scheme http or socks5. It requires the credentials unless they are
// empty.
func Proxy(t testing.TB, scheme, user, password string) *Server {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{URL: scheme + "://" + listener.Addr().String(), user: user, password: password}
	handshake := s.socks
	if scheme == "http" {
		handshake = s.connect
	}
	var group sync.WaitGroup
	t.Cleanup(func() { _ = listener.Close(); group.Wait() })
	group.Go(func() {
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			context.AfterFunc(t.Context(), func() { _ = near.Close() })
			group.Go(func() {
				defer func() { _ = near.Close() }()
				port, response := handshake(near)
				if port == "" {
					_, _ = io.WriteString(near, response)
				} else if far, err := net.Dial("tcp", "127.0.0.1:"+port); err == nil {
					s.Tunnels.Add(1)
					_, _ = io.WriteString(near, response)
					group.Go(func() { _, _ = io.Copy(far, near); _ = far.Close() })
					_, _ = io.Copy(near, far)
				}
			})
		}
	})
	return s
}

func (s *Server) connect(c net.Conn) (port, response string) {
	r, err := http.ReadRequest(bufio.NewReader(c))
	if err != nil || r.Method != http.MethodConnect {
		return "", "HTTP/1.1 400 Bad Request\r\n\r\n"
	}
	r.Header.Set("Authorization", r.Header.Get("Proxy-Authorization"))
	if user, password, _ := r.BasicAuth(); user != s.user || password != s.password {
		return "", "HTTP/1.1 407 Proxy Authentication Required\r\n\r\n"
	}
	return r.URL.Port(), "HTTP/1.1 200 OK\r\n\r\n"
}

func (s *Server) socks(c net.Conn) (port, response string) {
	read := func(n byte) []byte {
		b := make([]byte, n)
		_, _ = io.ReadFull(c, b) // zeros fail the handshake
		return b
	}
	accept := "\x05\x00"
	if read(read(2)[1]); s.user != "" {
		_, _ = io.WriteString(c, "\x05\x02")
		if user, password := read(read(2)[1]), read(read(1)[0]); string(user) != s.user || string(password) != s.password {
			return "", "\x01\x01"
		}
		accept = "\x01\x00"
	}
	_, _ = io.WriteString(c, accept)
	const ipv4, name = 1, 3
	switch read(4)[3] {
	case ipv4:
		read(net.IPv4len)
	case name:
		read(read(1)[0])
	default:
		return "", ""
	}
	return strconv.Itoa(int(binary.BigEndian.Uint16(read(2)))), "\x05\x00\x00\x01\x00\x00\x00\x00\x00\x00"
}
