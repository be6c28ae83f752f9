package syslog

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/base/limits"
	"cairn/engine/services/connect/task"
)

// responseTime is how long a sender may leave its responses unread.
const responseTime = time.Minute

// response is the response to one RELP command.
type response struct {
	txn  int
	text string
	// waiting counts the command's records that are not durable yet.
	waiting atomic.Int32
}

// relpSession acknowledges a connection's commands in order. The connection is read meanwhile, so
// one flush serves all the messages of the sender's window.
type relpSession struct {
	*connection
	responses chan *response
	durable   chan struct{} // signals that a record has become durable
	current   *response     // of the frame that is being read
}

var errClose = errors.New("the sender has closed the session")

func (c *connection) serveRELP(reading, writing context.Context) error {
	s := &relpSession{connection: c, responses: make(chan *response, limits.RELPWindowMax), durable: make(chan struct{}, 1)}
	ctx, cancel := context.WithCancel(writing) // ends if a record cannot be stored
	defer cancel()
	var responder sync.WaitGroup
	c.server.env.Go(&responder, func() {
		s.respond(ctx)
		_ = c.conn.Close()
		for range s.responses { // the reader must not block
		}
	})
	defer responder.Wait()
	defer close(s.responses)
	err := c.each(reading, &relpFramer{}, func(p piece) error { return s.handle(writing, p, cancel) })
	if err == nil || err == errClose {
		return nil
	}
	// The position of the next frame is unknown, so the session cannot continue.
	rest := &kgo.Record{Key: []byte(c.peer), Value: bytes.Clone(c.pending)}
	return errors.Join(err, c.server.env.DeadLetter(writing, task.DeadLetter{Record: rest, Reason: err}))
}

func (s *relpSession) handle(ctx context.Context, p piece, fail func()) error {
	if p.first {
		s.current = &response{txn: p.txn, text: "200 OK"}
	}
	r := s.current
	switch p.command {
	case "syslog":
		if len(p.data) == 0 {
			break
		}
		r.waiting.Add(1)
		s.server.produce(ctx, s.record(p), func(err error) {
			if err != nil {
				fail() // the sender repeats what is not acknowledged
			} else if r.waiting.Add(-1) == 0 {
				select {
				case s.durable <- struct{}{}:
				default:
				}
			}
		})
	case "open":
		version := "0"
		if bytes.Contains(p.data, []byte("relp_version=1")) {
			version = "1"
		}
		r.text = "200 OK\nrelp_version=" + version + "\nrelp_software=cairn\ncommands=syslog"
	case "close":
		r.text = ""
	default:
		r.text = "500 the command is not supported"
	}
	if p.last {
		s.responses <- r
	}
	if p.command == "close" {
		return errClose
	}
	return nil
}

// respond returns when all responses are sent, or when it cannot send the next one.
func (s *relpSession) respond(ctx context.Context) {
	w := bufio.NewWriterSize(timedWriter{s.connection}, 2048)
	for r := range s.responses {
		for r.waiting.Load() > 0 {
			if w.Flush() != nil {
				return
			}
			select {
			case <-s.durable:
			case <-ctx.Done():
				return
			}
		}
		if r.text == "" {
			_, _ = fmt.Fprintf(w, "%d rsp 0\n", r.txn)
		} else if _, err := fmt.Fprintf(w, "%d rsp %d %s\n", r.txn, len(r.text), r.text); err != nil {
			return
		}
		if len(s.responses) == 0 && w.Flush() != nil {
			return
		}
	}
	_, _ = w.WriteString("0 serverclose 0\n")
	_ = w.Flush() // the sender may have left
}

// timedWriter limits each write to responseTime.
type timedWriter struct{ *connection }

func (w timedWriter) Write(b []byte) (int, error) {
	_ = w.conn.SetWriteDeadline(time.Now().Add(responseTime))
	n, err := w.conn.Write(b)
	w.server.env.Meters.NetworkBytes.Add(int64(n))
	return n, err
}
