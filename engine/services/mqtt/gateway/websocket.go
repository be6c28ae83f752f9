package gateway

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coder/websocket"

	"cairn/platform/listen"
)

const (
	// requestBytesMax limits the HTTP request. It leaves space for a browser's cookies.
	requestBytesMax = 16 << 10
	// bufferBytes is the size of each of a connection's two buffers.
	bufferBytes = 1 << 10
	// closeTimeout limits the closing handshake.
	closeTimeout = time.Second
)

var errOrigin = errors.New("add the web page's host to the setting mqtt-origins; for file://, add file; for null, which any web site can send, require logins and add null")

// origins says which web pages may connect. Without this check, any page that is opened on the site's
// network could use a server that requires no login.
type origins struct {
	listed []string
	local  netip.Addr // the address to which the client has connected
}

// allow does not compare the page with the Host header, which DNS rebinding would defeat.
func (o origins) allow(h http.Header) bool {
	// Paho and Arduino libraries invent an Origin. A page cannot change any header of this request.
	browser := strings.HasPrefix(h.Get("User-Agent"), "Mozilla/") || h.Get("Accept-Language") != ""
	if !browser || h.Get("Origin") == "" {
		return true
	}
	page, err := url.Parse(h.Get("Origin"))
	if err != nil {
		return false
	}
	switch { // pages without a host
	case page.Scheme == "file":
		return slices.Contains(o.listed, "file")
	case h.Get("Origin") == "null": // also a sandboxed frame of any site
		return slices.Contains(o.listed, "null")
	}
	host := strings.ToLower(page.Hostname())
	return host == o.local.String() || host == "localhost" && o.local.IsLoopback() || slices.ContainsFunc(o.listed, func(pattern string) bool {
		matches, _ := path.Match(pattern, host) // a setting has no special character but a leading *
		return matches
	})
}

// upgrade performs the opening handshake of WebSocket, for any path. If it refuses the request, it
// sends an HTTP error.
func upgrade(c net.Conn, pages origins) (*socket, error) {
	limited := &io.LimitedReader{R: c, N: requestBytesMax}
	w := &response{conn: c, header: http.Header{}, buffers: bufio.NewReadWriter(bufio.NewReaderSize(limited, bufferBytes), bufio.NewWriterSize(c, bufferBytes))}
	r, err := http.ReadRequest(w.buffers.Reader)
	if err != nil {
		return nil, w.refuse(http.StatusBadRequest, fmt.Errorf("the HTTP request is invalid, or longer than %d bytes", requestBytesMax))
	}
	limited.N = math.MaxInt64
	switch {
	case r.Header.Get("Upgrade") == "":
		return nil, w.refuse(http.StatusBadRequest, errors.New("this port serves MQTT, also over WebSocket, and no web pages"))
	case !pages.allow(r.Header):
		return nil, w.refuse(http.StatusForbidden, fmt.Errorf("the origin %.255q is not allowed: %w", r.Header.Get("Origin"), errOrigin))
	}
	ws, err := websocket.Accept(w, r, &websocket.AcceptOptions{Subprotocols: []string{"mqtt", "mqttv3.1"}, InsecureSkipVerify: true}) // skips only its check of Origin
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%.300s", err.Error()), w.buffers.Flush())
	}
	return &socket{Conn: c, ws: ws, stream: websocket.NetConn(context.Background(), ws, websocket.MessageBinary), closed: make(chan struct{})}, nil
}

// response is the http.ResponseWriter for a connection's only request.
type response struct {
	conn    net.Conn
	header  http.Header
	buffers *bufio.ReadWriter
}

func (w *response) Header() http.Header { return w.header }

// WriteHeader leaves errors to the buffer, whose Flush returns them.
func (w *response) WriteHeader(status int) {
	_, _ = fmt.Fprintf(w.buffers, "HTTP/1.1 %d %s\r\n", status, http.StatusText(status))
	_ = w.header.Write(w.buffers)
	_, _ = w.buffers.WriteString("\r\n")
}

func (w *response) Write(p []byte) (int, error) { return w.buffers.Write(p) }

// Hijack implements http.Hijacker.
func (w *response) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return w.conn, w.buffers, w.buffers.Flush()
}

func (w *response) refuse(status int, err error) error {
	http.Error(w, err.Error(), status)
	return errors.Join(err, w.buffers.Flush())
}

// socket is the byte stream in a WebSocket's binary messages, whose boundaries mean nothing in MQTT
// [MQTT-6.0.0-2]. Its addresses and deadlines are those of the underlying connection.
type socket struct {
	net.Conn
	ws      *websocket.Conn
	stream  net.Conn
	closing sync.Once
	closed  chan struct{}
}

func (s *socket) Read(p []byte) (int, error)  { return s.stream.Read(p) }
func (s *socket) Write(p []byte) (int, error) { return s.stream.Write(p) }

// NetConn lets listen.Abort reset the connection.
func (s *socket) NetConn() net.Conn { return s.Conn }

// Close starts the closing handshake, and does not wait for the client.
func (s *socket) Close() error {
	s.closing.Do(func() {
		go func() {
			defer close(s.closed)
			defer time.AfterFunc(closeTimeout, func() { listen.Abort(s.Conn) }).Stop()
			_ = s.ws.Close(websocket.StatusNormalClosure, "") // closes the connection in any case
		}()
	})
	return nil
}

// finish closes the socket and waits for that.
func (s *socket) finish() {
	_ = s.Close() // never fails
	<-s.closed
}
