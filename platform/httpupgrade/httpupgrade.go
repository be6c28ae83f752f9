// Package httpupgrade switches an HTTP connection to another protocol (RFC 9110, section 7.8), as a
// server and as a client. It starts no goroutine and authenticates no client.
package httpupgrade

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

// reasonBytesMax limits how much of a refusal is read.
const reasonBytesMax = 1 << 20

// Handler returns a handler that switches the connection to another protocol. For each request, the
// find callback returns either an error to send to the client, or a function that serves the
// upgraded connection and takes ownership of it.
func Handler(protocol string, find func(*http.Request) (func(net.Conn), error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Upgrade") != protocol {
			w.Header().Set("Upgrade", protocol)
			http.Error(w, "this path changes the protocol, so it requires the header Upgrade: "+protocol, http.StatusUpgradeRequired)
			return
		}
		serve, err := find(r)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		c, read, err := http.NewResponseController(w).Hijack()
		if err != nil { // still call serve, with a closed connection, so that it releases its resources
			near, far := net.Pipe()
			_ = far.Close()
			serve(near)
			return
		}
		_ = c.SetDeadline(time.Time{}) // serve sets its own deadlines
		if _, err := io.WriteString(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: "+protocol+"\r\n\r\n"); err != nil {
			_ = c.Close() // the client has disconnected
		}
		serve(&upgraded{c, read.Reader})
	})
}

// Request is the client side of Handler. It requests a protocol upgrade on a new connection, and
// returns the upgraded connection. If the server refuses, Request closes the connection and returns
// the server's reason.
func Request(c net.Conn, protocol, path string, within time.Duration) (net.Conn, error) {
	read := bufio.NewReader(c)
	if err := requestUpgrade(c, read, protocol, path, within); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return &upgraded{c, read}, nil
}

func requestUpgrade(c net.Conn, read *bufio.Reader, protocol, path string, within time.Duration) error {
	if err := c.SetDeadline(time.Now().Add(within)); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: node\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", path, protocol); err != nil {
		return err
	}
	response, err := http.ReadResponse(read, nil)
	if err != nil {
		return err
	}
	if response.StatusCode == http.StatusSwitchingProtocols {
		return c.SetDeadline(time.Time{})
	}
	defer func() { _ = response.Body.Close() }() // the body was only read, so the error does not matter
	why, err := io.ReadAll(io.LimitReader(response.Body, reasonBytesMax))
	return errors.Join(err, fmt.Errorf("%s %s: %s", protocol, path, strings.TrimSpace(string(why))))
}

// upgraded is a connection after a protocol upgrade. The first bytes of the new protocol may
// already be in the buffer that was used to read the HTTP headers.
type upgraded struct {
	net.Conn
	read *bufio.Reader
}

// RemoteAddr implements net.Conn. Clients of a Unix socket have no IP address and are always local,
// so they are reported as 127.0.0.1.
func (u *upgraded) RemoteAddr() net.Addr {
	if _, tcp := u.Conn.RemoteAddr().(*net.TCPAddr); tcp {
		return u.Conn.RemoteAddr()
	}
	return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}
}

// Read implements io.Reader.
func (u *upgraded) Read(b []byte) (int, error) {
	if n := u.read.Buffered(); n > 0 {
		return u.read.Read(b[:min(n, len(b))])
	}
	return u.Conn.Read(b)
}
