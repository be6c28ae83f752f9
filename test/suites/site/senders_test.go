//go:build site

package site

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
	"cairn/test/site/ledger"
)

// startMosquitto starts a broker that queues any number of messages, and returns its address.
func startMosquitto(t *testing.T) string {
	address := harness.Address(t)
	host, port, _ := net.SplitHostPort(address)
	config := fmt.Sprintf("listener %s %s\nallow_anonymous true\nmax_queued_messages 0\nsys_interval 1\n", port, host)
	harness.Spawn(t, "mosquitto", "-c", harness.File(t, "mosquitto.conf", config))
	return address
}

// sensors returns the sender of readings, once cairn has subscribed.
func (s *site) sensors(broker string) sender {
	wait := func(token mqtt.Token) error {
		if !token.WaitTimeout(harness.Timeout) {
			return errors.New("the MQTT broker does not respond")
		}
		return token.Error()
	}
	client := mqtt.NewClient(mqtt.NewClientOptions().AddBroker("tcp://" + broker).SetKeepAlive(time.Hour))
	harness.Eventually(s.t, "the MQTT broker", func() error { return wait(client.Connect()) })
	s.t.Cleanup(func() { client.Disconnect(0) })
	ctx, subscribed := context.WithCancel(harness.Context(s.t))
	defer subscribed()
	harness.Must(s.t, wait(client.Subscribe("$SYS/broker/subscriptions/count", 0, func(_ mqtt.Client, m mqtt.Message) {
		if string(m.Payload()) == "2" { // this one and cairn's
			subscribed()
		}
	})))
	if <-ctx.Done(); errors.Is(ctx.Err(), context.DeadlineExceeded) {
		s.t.Fatal("the MQTT source does not subscribe")
	}
	start := time.Now().Add(-24 * time.Hour).Truncate(time.Minute).Unix()
	return func(_ context.Context, n int) (ledger.Entry, error) {
		e := readingAt(start, n)
		return e, wait(client.Publish(e.Key, 1, false, e.ID))
	}
}

// sendSyslog sends a message in a RELP session of its own, and does not retry it.
func (s *site) sendSyslog(ctx context.Context, n int) (ledger.Entry, error) {
	e := ledger.Entry{ID: fmt.Sprintf("<14>1 - switch-1 ports - - - message %d", n)}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.syslogAddress)
	if err != nil {
		return e, err
	}
	defer conn.Close()
	deadline, _ := ctx.Deadline()
	conn.SetDeadline(deadline)
	const offer = "relp_version=0\ncommands=syslog"
	fmt.Fprintf(conn, "1 open %d %s\n2 syslog %d %s\n", len(offer), offer, len(e.ID), e.ID)
	lines := bufio.NewScanner(conn)
	for lines.Scan() {
		if strings.HasPrefix(lines.Text(), "2 rsp 6 200") {
			fmt.Fprint(conn, "3 close 0\n")
			lines.Scan()
			return e, nil
		}
	}
	return e, cmp.Or(lines.Err(), errors.New("the listener has closed the connection"))
}

// logFile is the path of a log whose application never flushes it.
type logFile string

const linesPerLogFile = 100

// append writes a line of 32 bytes. No line then spans two blocks, so no fault leaves half of one.
func (l logFile) append(_ context.Context, n int) (ledger.Entry, error) {
	e := ledger.Entry{ID: fmt.Sprintf("INFO pump reading %07d taken", n)}
	if n > 0 && n%linesPerLogFile == 0 {
		if err := l.rotate(n / linesPerLogFile); err != nil {
			return e, err
		}
	}
	f, err := os.OpenFile(string(l), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return e, err
	}
	_, err = f.WriteString(e.ID + "\n")
	return e, errors.Join(err, f.Close())
}

// rotate renames the files as logrotate does.
func (l logFile) rotate(files int) error {
	for i := files; i > 1; i-- {
		if err := os.Rename(fmt.Sprintf("%s.%d", l, i-1), fmt.Sprintf("%s.%d", l, i)); err != nil && !os.IsNotExist(err) {
			return err
		}
	}
	return os.Rename(string(l), string(l)+".1")
}

// lines returns the lines of the log and of its rotated files.
func (l logFile) lines(t *testing.T) (all []ledger.Entry) {
	names, _ := filepath.Glob(string(l) + "*")
	for _, name := range names {
		text, err := os.ReadFile(name)
		harness.Must(t, err)
		for line := range strings.Lines(string(text)) {
			all = append(all, ledger.Entry{ID: strings.Trim(line, "\x00\n")})
		}
	}
	return all
}

// producer is an application that writes to a topic, and starts anew after any failure.
type producer struct {
	options []kgo.Opt
	client  *kgo.Client
}

func (s *site) newProducer(topic string) *producer {
	p := &producer{options: s.KafkaOptions(kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))}
	s.t.Cleanup(p.close)
	return p
}

func (p *producer) produce(ctx context.Context, r *kgo.Record) (err error) {
	if p.client == nil {
		if p.client, err = kgo.NewClient(p.options...); err != nil {
			return err
		}
	}
	done := make(chan error, 1)
	p.client.Produce(ctx, r, func(_ *kgo.Record, err error) { done <- err })
	select {
	case err = <-done:
	case <-ctx.Done(): // an idempotent client would retry forever
		err = ctx.Err()
	}
	if err != nil {
		p.close()
	}
	return err
}

func (p *producer) close() {
	if p.client != nil {
		p.client.Close()
		p.client = nil
	}
}

// numbers returns a sender of plain numbers, with a header of the given size.
func (p *producer) numbers(paddingBytes int) sender {
	return func(ctx context.Context, n int) (ledger.Entry, error) {
		r := &kgo.Record{Value: fmt.Append(nil, n), Headers: []kgo.RecordHeader{{Key: "padding", Value: make([]byte, paddingBytes)}}}
		return ledger.Entry{ID: string(r.Value)}, p.produce(ctx, r)
	}
}

// eventWriter appends a chain of events as docs/use/event-sourcing.md describes.
type eventWriter struct {
	*producer
	last    string // the ID of the last stored event
	pending string // the ID of an event whose outcome is unknown
}

func (w *eventWriter) append(ctx context.Context, n int) (ledger.Entry, error) {
	retry := w.pending != ""
	w.pending = cmp.Or(w.pending, fmt.Sprint("event-", n))
	e := ledger.Entry{ID: w.pending}
	err := w.produce(ctx, &kgo.Record{Key: []byte("door"), Value: []byte(e.ID), Headers: []kgo.RecordHeader{
		{Key: "cairn-id", Value: []byte(e.ID)}, {Key: "cairn-after", Value: []byte(w.last)},
	}})
	// With one writer, only an earlier attempt can cause a conflict. The ledger checks that.
	if err == nil || retry && errors.Is(err, kerr.PolicyViolation) {
		w.last, w.pending, err = e.ID, "", nil
	}
	return e, err
}
