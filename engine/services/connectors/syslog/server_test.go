package syslog

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
	"cairn/platform/loopback"
)

const timeout = time.Minute

type produced struct {
	*kgo.Record
	done func(error)
}

// handOver is a producer that passes each record to the test.
type handOver struct {
	records chan produced
	ended   <-chan struct{} // the test has ended

	mu       sync.Mutex
	finished []chan struct{} // each is closed after a record's callback
}

func (h *handOver) Produce(ctx context.Context, r *kgo.Record, done func(error)) {
	finished := make(chan struct{})
	select {
	case h.records <- produced{r, func(err error) { done(err); close(finished) }}:
		h.mu.Lock()
		defer h.mu.Unlock()
		h.finished = append(h.finished, finished)
	case <-ctx.Done():
	}
}

// Flush waits for the callbacks of all records that were passed on, as a real producer does.
func (h *handOver) Flush(context.Context) error {
	h.mu.Lock()
	all := h.finished
	h.mu.Unlock()
	for _, finished := range all {
		select {
		case <-finished:
		case <-h.ended:
		}
	}
	return nil
}

type rig struct {
	*server
	t       *testing.T
	records chan produced
	stop    func()
	done    chan struct{}
}

func start(t *testing.T, settings map[string]string, changes ...func(*task.Env)) *rig {
	t.Parallel()
	address, err := loopback.Address()
	if err != nil {
		t.Fatal(err)
	}
	settings["listen"], settings["topic"] = address, "logs"
	env := tasktest.NewEnv(t, Type(), settings)
	for _, change := range changes {
		change(env)
	}
	s, err := newServer(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	r := &rig{s, t, make(chan produced), stop, make(chan struct{})}
	s.producer = &handOver{records: r.records, ended: t.Context().Done()}
	go func() { s.serve(ctx); close(r.done) }()
	t.Cleanup(func() { <-r.done })
	return r
}

func (r *rig) dial(network, text string) net.Conn {
	c, err := net.Dial(network, r.env.Config.String("listen"))
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(timeout))
	io.WriteString(c, text)
	return c
}

func (r *rig) next() produced {
	r.t.Helper()
	select {
	case p := <-r.records:
		return p
	case <-time.After(timeout):
		r.t.Fatal("no record arrives")
		return produced{}
	}
}

func TestRELPAcknowledgesInOrderAndOnlyWhatIsDurable(t *testing.T) {
	r := start(t, map[string]string{"protocols": "relp"})
	c := r.dial("tcp", "1 open 14 relp_version=0\n2 syslog 1 a\n3 syslog 1 b\n4 syslog 1 c\n5 syslog 1 d\n")
	a, b, lost, d := r.next(), r.next(), r.next(), r.next() // all are read before any is durable
	d.done(nil)
	b.done(nil)
	a.done(nil)
	in := bufio.NewReader(c)
	want := "1 rsp 57 200 OK\nrelp_version=0\nrelp_software=cairn\ncommands=syslog\n2 rsp 6 200 OK\n3 rsp 6 200 OK\n"
	got := make([]byte, len(want))
	if _, err := io.ReadFull(in, got); err != nil || string(got) != want {
		t.Fatalf("got %q, %v", got, err)
	}
	lost.done(errors.New("the disk has failed"))
	if rest, err := io.ReadAll(in); len(rest) > 0 || err != nil {
		t.Errorf("after a failure: %q, %v", rest, err)
	}
}

func TestOversizedMessagesAreSplitAndLoseNothing(t *testing.T) {
	r := start(t, map[string]string{"protocols": "tcp"})
	huge := "<11>Mar 14 08:00:01 oven pump: " + strings.Repeat("é", 2*limits.SyslogMessageBytes)
	go io.WriteString(r.dial("tcp", ""), huge+"\n<12>from Python\x00")
	var joined string
	for part := 1; len(joined) < len(huge); part++ {
		p := r.next()
		joined += string(p.Value)
		if last := p.Headers[len(p.Headers)-1]; string(p.Key) != "oven" || last.Key != "part" || string(last.Value) != fmt.Sprint(part) {
			t.Fatalf("part %d has the key %q and the headers %q", part, p.Key, p.Headers)
		}
	}
	if p := r.next(); joined != huge || string(p.Value) != "<12>from Python" {
		t.Errorf("got %d of %d bytes, and then %q", len(joined), len(huge), p.Value)
	}
}

func TestRefusalsAreReported(t *testing.T) {
	r := start(t, map[string]string{"protocols": "tcp", "max.connections": "1"})
	refused := func(first, reason string) {
		t.Helper()
		io.ReadAll(r.dial("tcp", first))
		if f := r.report().Findings; len(f) != 1 || !strings.Contains(f[0].Text, reason) {
			t.Errorf("%q: findings %v, want %q", first, f, reason)
		}
	}
	refused("1 open 0\n", "uses relp")
	refused("\x16\x03\x01", "uses tls")
	r.dial("tcp", "first\n")
	r.next()
	refused("second\n", "max.connections")
}

func TestEveryDatagramIsStoredOrCounted(t *testing.T) {
	r := start(t, map[string]string{"protocols": "udp"})
	const sent = 300 // more than the socket's buffer holds while the producer blocks
	c := r.dial("udp", "")
	for range sent {
		c.Write(make([]byte, 60_000))
	}
	stored := int64(0)
	for deadline := time.After(timeout); stored+r.report().Details.(details).DroppedDatagrams < sent; {
		select {
		case <-r.records:
			stored++
		case <-time.After(10 * time.Millisecond):
		case <-deadline:
			t.Fatalf("%d stored; %s", stored, r.report().Summary)
		}
	}
	if lost := r.env.Meters.Lost.Load(); lost == 0 || stored+lost != sent || tasktest.Incidents(r.env)[codeDropped].Records != lost {
		t.Errorf("%d stored and %d lost of %d", stored, lost, sent)
	}
}

func TestAStoppingTaskStoresOrCountsWhatHasArrived(t *testing.T) {
	for _, network := range []string{"udp", "tcp"} {
		for _, accepted := range []int64{2, 10} {
			t.Run(fmt.Sprint(network, accepted), func(t *testing.T) {
				r := start(t, map[string]string{"protocols": network})
				c := r.dial(network, "first\n")
				r.next().done(nil)
				for range 10 {
					io.WriteString(c, strings.Repeat("x", 2000)+"\n")
				}
				r.stop()
				for range accepted {
					r.next().done(nil)
				}
				<-r.done
				gap, reported := tasktest.Incidents(r.env)[codeUnstored]
				if reported != (accepted < 10) || gap.Records != 10-accepted {
					t.Errorf("%d of 10 messages are stored, and the incident is %+v", accepted, gap)
				}
			})
		}
	}
}

func TestAMessageThatIsCutShortIsMarkedAndCounted(t *testing.T) {
	r := start(t, map[string]string{"protocols": "tcp"})
	r.dial("tcp", "99 <1>cut short").Close()
	p := r.next()
	if last := p.Headers[len(p.Headers)-1]; last.Key != "truncated" || string(last.Value) != "99" || tasktest.Incidents(r.env)[codeTruncated].Records != 1 {
		t.Errorf("the headers are %q, and the incidents %v", p.Headers, tasktest.Incidents(r.env))
	}
}

func TestSettingsWithoutEffectAreRefused(t *testing.T) {
	for setting, value := range map[string]string{"ssl.client.auth": "required", "listen": ":0", "protocols": "udp,sctp"} {
		values := map[string]string{"listen": ":5514", "topic": "logs"}
		values[setting] = value
		if _, err := Type().Parse(values, false); len(settings.SettingErrors(err)) != 1 || settings.SettingErrors(err)[0].Setting != setting {
			t.Errorf("%s=%s: %v", setting, value, err)
		}
	}
}

func TestSilentConnectionsDoNotKeepSendersOut(t *testing.T) {
	r := start(t, map[string]string{"protocols": "relp", "max.connections": "2"})
	r.dial("tcp", "")
	if _, err := io.ReadAll(r.dial("tcp", "")); err != nil {
		t.Fatalf("the surplus silent connection stays open: %v", err)
	}
	if _, err := r.dial("tcp", "1 open 0\n").Read(make([]byte, 1)); err != nil {
		t.Errorf("a sender gets no response: %v", err)
	}
}
