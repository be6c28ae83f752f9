package route

import (
	"bytes"
	"context"
	"encoding/json"
	"mime"
	"net/http"
	"reflect"
	"strconv"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"cairn/platform/plaintext"
)

const (
	// writeTimeout limits each write, instead of the whole response.
	writeTimeout = 30 * time.Second
	// writeBytesMax is the most that one write sends, so that a slow connection stays within the timeout.
	writeBytesMax = 64 << 10
	// keepAliveInterval is the time between two empty lines on a stream. They keep proxies from
	// closing an idle stream, and reveal a client that has vanished.
	keepAliveInterval = 15 * time.Second

	// LinesType is the media type of a stream: JSON Lines.
	LinesType = "application/x-ndjson"
)

// response writes one HTTP response. It is safe for concurrent use.
type response struct {
	w       http.ResponseWriter
	control *http.ResponseController
	// saved means that a browser saves the body, so the user would miss an error in its last line.
	saved bool

	mu       sync.Mutex // serializes writes, and protects the fields below
	started  bool       // the status has been written
	lines    bool       // the body is a stream of JSON lines
	finished bool       // the handler has returned, so w must not be used any more
}

func newResponse(w http.ResponseWriter) *response {
	h := w.Header()
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
	return &response{w: w, control: http.NewResponseController(w)}
}

// write sends p and optionally flushes. The first call also sends the status, which is 200 if it is 0.
func (r *response) write(status int, p []byte, flush bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.finished {
		return http.ErrHandlerTimeout
	}
	if !r.started && status != 0 {
		r.w.WriteHeader(status)
	}
	r.started = true
	for first := true; first || len(p) > 0; first = false {
		n := min(len(p), writeBytesMax)
		_ = r.control.SetWriteDeadline(time.Now().Add(writeTimeout)) // if this fails, so will the write
		if _, err := r.w.Write(p[:n]); err != nil {
			return err
		}
		p = p[n:]
	}
	if flush {
		return r.control.Flush()
	}
	return nil
}

// writeEmpty and writeJSON ignore write errors, which only mean that the client has disconnected.
func (r *response) writeEmpty(status int) { _ = r.write(status, nil, false) }

func (r *response) writeJSON(status int, contentType string, value any) error {
	if body, ok := value.(LargeBody); ok {
		r.writeLarge(status, contentType, body)
		return nil
	}
	line, err := Line(value)
	if err != nil {
		return err
	}
	r.w.Header().Set("Content-Type", contentType)
	r.w.Header().Set("Content-Length", strconv.Itoa(len(line)))
	_ = r.write(status, line, false)
	return nil
}

func (r *response) hasStarted() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.started
}

// canReport reports whether fail can still send an error, instead of aborting the connection.
func (r *response) canReport() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.started || r.lines && !r.saved
}

// fail reports an error in the way that the state of the response still allows.
func (r *response) fail(p *Problem) {
	switch {
	case !r.hasStarted():
		if p.Status == http.StatusTooManyRequests || p.Status == http.StatusServiceUnavailable {
			r.w.Header().Set("Retry-After", "5")
		}
		r.w.Header().Del("Content-Disposition")
		_ = r.writeJSON(int(p.Status), problemType, p) // a problem always encodes
	case r.canReport():
		line, _ := Line(streamError{p})
		_ = r.write(0, line, false)
	default:
		_ = r.write(0, nil, true)   // a file may end with its own report of the error
		panic(http.ErrAbortHandler) // the client must not take a truncated file for a complete one
	}
}

func (r *response) finish() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.finished = true
	_ = r.control.SetWriteDeadline(time.Now().Add(writeTimeout)) // for what is still buffered
}

// Line encodes a value as one line of JSON that is safe to print on a terminal.
func Line(value any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false) // the headers keep a browser from rendering the response
	if err := e.Encode(value); err != nil {
		return nil, err
	}
	return plaintext.EscapeJSON(b.Bytes()), nil
}

// streamError is the last line of a stream that has failed.
type streamError struct {
	Error *Problem `json:"error"`
}

// Stream sends values of type T as JSON Lines. An error of the handler is an ordinary error response
// before the first Send or Flush, and a last line {"error":…} afterwards.
type Stream[T any] struct{ *lineWriter }

// Send writes one line. It may stay in a buffer until Flush.
func (s *Stream[T]) Send(item T) error { return s.send(item) }

type lineWriter struct {
	out   *response
	start sync.Once
}

// Flush sends the headers, if that has not happened yet, and all buffered lines.
func (l *lineWriter) Flush() error { return l.write(nil, true) }

func (l *lineWriter) send(item any) error {
	line, err := Line(item)
	if err != nil {
		return err
	}
	return l.write(line, false)
}

func (l *lineWriter) write(p []byte, flush bool) error {
	l.start.Do(func() {
		l.out.w.Header().Set("Content-Type", LinesType)
		l.out.w.Header().Set("X-Accel-Buffering", "no") // or nginx would hold lines back
		l.out.mu.Lock()
		defer l.out.mu.Unlock()
		l.out.lines = true
		time.AfterFunc(keepAliveInterval, l.keepAlive)
	})
	return l.out.write(0, p, flush)
}

func (l *lineWriter) keepAlive() {
	if l.out.write(0, []byte{'\n'}, true) == nil {
		time.AfterFunc(keepAliveInterval, l.keepAlive)
	}
}

// HandleStream adds a route whose response is a stream of JSON lines. See Handle for In.
func HandleStream[In, Item any](t *Table, r Route, handler func(context.Context, *In, *Stream[Item]) error) {
	t.addStream(r, reflect.TypeFor[In](), reflect.TypeFor[Item](), func(ctx context.Context, in any, out *lineWriter) error {
		return handler(ctx, in.(*In), &Stream[Item]{out})
	})
}

func (t *Table) addStream(r Route, in, item reflect.Type, handler func(context.Context, any, *lineWriter) error) {
	body := func(schemas huma.Registry) map[string]*huma.MediaType {
		return map[string]*huma.MediaType{LinesType: {Schema: &huma.Schema{
			Description: "One line. Empty lines keep the connection alive.",
			AnyOf:       []*huma.Schema{schemas.Schema(item, true, r.ID+"Line"), schemas.Schema(reflect.TypeFor[streamError](), true, "")},
		}}}
	}
	t.add(&operation{Route: r, stream: true, call: func(ctx context.Context, out *response, in any) error {
		lines := &lineWriter{out: out}
		if err := handler(ctx, in, lines); err != nil {
			return err
		}
		return lines.write(nil, false)
	}}, in, body)
}

// Download sends a file. An error of the handler after the first Write or Flush aborts the connection.
type Download struct{ out *response }

// Start sets the file's media type and suggested name. Call it before Write.
func (d *Download) Start(contentType, filename string) {
	h := d.out.w.Header()
	h.Set("Content-Type", contentType)
	h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": filename}))
}

// Write implements io.Writer.
func (d *Download) Write(p []byte) (int, error) {
	if err := d.out.write(0, p, false); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Flush sends what is buffered.
func (d *Download) Flush() error { return d.out.write(0, nil, true) }

// HandleDownload adds a route whose response is a file with one of the media types. See Handle for In.
func HandleDownload[In any](t *Table, r Route, mediaTypes []string, handler func(context.Context, *In, *Download) error) {
	t.add(&operation{Route: r, stream: true, download: true, call: func(ctx context.Context, out *response, in any) error {
		return handler(ctx, in.(*In), &Download{out})
	}}, reflect.TypeFor[In](), untyped(mediaTypes...))
}
