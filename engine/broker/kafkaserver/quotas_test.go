package kafkaserver

import (
	"crypto/tls"
	"runtime"
	"strings"
	"testing"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/quota"
	"cairn/engine/kafka/catalog"
	"cairn/platform/clock"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A client that has logged in has its user's quota, though it was nobody with its first requests.
func TestQuotaOfWhoHasLoggedIn(t *testing.T) {
	r := withLogin(t, nil)
	r.apply(catalog.Batch{Changes: []catalog.Change{{
		Path: catalog.QuotaPath(quota.Entity{User: quota.Named("anna")}), Data: catalog.EncodeQuotas(quota.Rates{quota.Produce: 1000}),
	}}})
	cl, err := kgo.NewClient(kgo.SeedBrokers(r.Address("SASL_PLAINTEXT").String()), kgo.SASL(mechanisms("anna", password)[auth.ScramSHA256]))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if _, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), cl); err != nil {
		t.Fatal(err)
	}
	r.Server.mu.Lock()
	defer r.Server.mu.Unlock()
	for c := range r.conns.all() {
		if l := c.limit(quota.Produce, *c.shownID.Load()); l.Rate != 1000 {
			t.Errorf("anna may write %v bytes a second, want 1000", l.Rate)
		}
	}
	if len(r.conns.bySerial) == 0 {
		t.Error("nobody is there")
	}
}

// An address that has had its quota of connections costs no TLS handshake.
func TestQuotaOfConnections(t *testing.T) {
	var log lines
	r, _, trust := withTLS(t, withLog(&log))
	r.apply(catalog.Batch{Changes: []catalog.Change{{
		Path: catalog.QuotaPath(quota.Entity{IP: quota.Named("127.0.0.1")}), Data: catalog.EncodeQuotas(quota.Rates{quota.Connections: 0.01}),
	}}})
	for i, served := range []bool{true, false} {
		c, err := tls.Dial("tcp", r.Address("SASL_SSL").String(), &tls.Config{RootCAs: trust})
		if err == nil {
			_ = c.Close()
		}
		if (err == nil) != served {
			t.Errorf("connection %d: %v", i+1, err)
		}
	}
	if text := log.String(); !strings.Contains(text, "exceeded its connection rate quota") {
		t.Error(text)
	}
}

// Whoever has taken too much of the processor's time is told so in the next answer.
func TestQuotaOfTheProcessorIsTold(t *testing.T) {
	r := newRig(t)
	r.apply(catalog.Batch{Changes: []catalog.Change{{
		Path: catalog.QuotaPath(quota.Entity{User: quota.Default}), Data: catalog.EncodeQuotas(quota.Rates{quota.Request: 1e-4}),
	}}})
	c := r.dial()
	for i := range 2 {
		resp := query(c, 9, kmsg.NewPtrMetadataRequest(), kmsg.NewPtrMetadataResponse())
		if reported := resp.ThrottleMillis > 0; reported != (i == 1) {
			t.Errorf("answer %d tells the client to wait for %d ms", i+1, resp.ThrottleMillis)
		}
	}
}

// The time in which a request waits for the processor is not what it takes of the processor.
func TestWaitingIsNoWork(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	real := clock.System()
	waits := cpuTimer{began: real.Now().Mono, thread: clock.Thread()}
	time.Sleep(50 * time.Millisecond)
	if worked, now := waits.took(real, time.Hour); worked > 25*time.Millisecond || now-waits.began < 50*time.Millisecond {
		t.Errorf("it has worked for %v of %v", worked, now-waits.began)
	}
	works := cpuTimer{began: real.Now().Mono, thread: clock.Thread()}
	for clock.Thread() < works.thread+10*time.Millisecond {
	}
	if worked, _ := works.took(real, time.Hour); worked < 10*time.Millisecond {
		t.Errorf("it has worked for %v, want 10 ms", worked)
	}
	elsewhere := cpuTimer{began: real.Now().Mono, thread: clock.Thread() + time.Hour}
	time.Sleep(time.Millisecond)
	if worked, _ := elsewhere.took(real, time.Microsecond); worked != time.Microsecond {
		t.Errorf("after another thread it has worked for %v", worked)
	}
}

func TestWorkOnACallIsCharged(t *testing.T) {
	handled := make(chan *Call, 1)
	r := newRig(t, func(c *rigConfig) { c.deps.Shares = func(call *Call) { handled <- call } })
	c := r.dial()
	c.send(1, kmsg.NewPtrShareGroupHeartbeatRequest())
	call := <-handled // the handler has started without a quota
	r.apply(catalog.Batch{Changes: []catalog.Change{{
		Path: catalog.QuotaPath(quota.Entity{User: quota.Default}), Data: catalog.EncodeQuotas(quota.Rates{quota.Request: 1e-4}),
	}}})
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	call.StartWork()
	for began := clock.Thread(); clock.Thread() < began+time.Millisecond; {
	}
	call.Respond(kmsg.NewPtrShareGroupHeartbeatResponse())
	if receive(c, 1, kmsg.NewPtrShareGroupHeartbeatResponse()).ThrottleMillis == 0 {
		t.Error("the client is not throttled")
	}
}
