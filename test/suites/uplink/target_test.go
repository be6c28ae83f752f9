//go:build uplink

package uplink

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

func stamped(at time.Time) func(*kgo.Record) { return func(r *kgo.Record) { r.Timestamp = at } }

// A user who logs in with SCRAM over TLS and has only Write gets each record through once, although
// cairn dies before an acknowledgement. A wrong password is found by `cairn connect test`.
func TestTargetGrantsOnlyWrite(t *testing.T) {
	k, s := central(t), startSite(t, 1)
	login := k.addUser("writer", "write.", kadm.OpWrite)
	k.createTopic("write.t", 2)
	s.createTopic("t", 2)
	s.createUplink("write", "t", login...)
	s.produce("t", 2, 0, 100)
	k.awaitEnd("write.t", 100)
	k.cutAfterNextBatch(func() { s.produce("t", 2, 100, 200) }, "write.t")
	s.Kill()
	k.link.reset()
	s.Start()
	s.produce("t", 2, 200, 300)
	k.expectRecords("write.t", sequence("", 2, 0, 300))
	s.awaitDrained(0, 0)

	s.do("test", "up")
	wrong := slices.Concat([]string{"connect", "test", "--type", "uplink", "site=write", "topics=t", "sasl.password=not-" + password}, login[:len(login)-1])
	out, err := s.Any().TryCLI("", wrong...)
	out += harness.Stderr(err)
	if err == nil || !strings.Contains(strings.ToLower(out), "authentication") {
		t.Errorf("the test of a wrong password ends with %v: %s", err, out)
	}
	log, err := os.ReadFile(s.Nodes[0].Log)
	harness.Must(t, err, harness.Expect(!bytes.Contains(append(log, out...), []byte(password)), "the password is in the log or in the output"))
}

// Kafka forgets a producer a day after its last record's timestamp, and then takes a retry for a new
// batch. The uplink must find out otherwise whether its batch has arrived, or count it.
func TestTargetForgetsTheProducer(t *testing.T) {
	for _, c := range []struct {
		name     string
		rights   []kadm.ACLOperation
		shared   bool // another producer writes to the target topic
		repeated int
	}{
		{"alone", []kadm.ACLOperation{kadm.OpWrite}, false, 0},
		{"readable", []kadm.ACLOperation{kadm.OpWrite, kadm.OpRead}, true, 0},
		{"blind", []kadm.ACLOperation{kadm.OpWrite}, true, 10},
	} {
		t.Run(c.name, func(t *testing.T) {
			k, s := central(t), startSite(t, 1)
			target, old := c.name+".t", stamped(time.Now().Add(-48*time.Hour))
			k.createTopic(target, 1)
			s.createTopic("t", 1)
			s.createUplink(c.name, "t", append(k.addUser(c.name, target, c.rights...), "target.exclusive="+strconv.FormatBool(!c.shared))...)
			s.produce("t", 1, 0, 10, old)
			k.awaitEnd(target, 10)
			second := func() { // in a transaction, so that the uplink sees all records at once
				harness.Must(t, transact(harness.Context(t), s.newClient(kgo.TransactionalID("t")), true, sequence("t", 1, 10, 20, old)...))
			}
			k.cutAfterNextBatch(second, target)
			s.Kill()
			harness.Eventually(t, "the producer's expiry", func() error {
				producers, err := k.admin.DescribeProducers(harness.Context(t), kadm.TopicsSet{target: {0: {}}})
				return errors.Join(err, harness.Expect(len(producers.SortedProducers()) == 0, "Kafka knows %v", producers))
			})
			want := sequence("", 1, 0, 20)
			if c.shared {
				k.produce(target, 1, 100, 115)
				want = append(want, sequence("", 1, 100, 115)...)
			}
			k.link.reset()
			s.Start()
			s.produce("t", 1, 20, 30, old)
			k.expectRecords(target, append(want, sequence("", 1, 20-c.repeated, 30)...))
			s.awaitDrained(0, c.repeated)
		})
	}
}

// Kafka refuses a timestamp that is hours ahead, and would soon delete one from 1970. Such records
// arrive with the time of sending, and with their own timestamp in a header.
func TestWrongTimestamps(t *testing.T) {
	k, s := central(t), startSite(t, 1)
	s.createTopic("t", 1, "retention.ms=-1", "message.timestamp.after.max.ms=86400000")
	now := time.Now().Truncate(time.Millisecond)
	stamps := []time.Time{now.Add(-time.Minute), now.Add(3 * time.Hour), now.Add(-time.Second), time.UnixMilli(90_000), now}
	for i, at := range stamps {
		s.produce("t", 1, i, i+1, stamped(at))
	}
	s.createUplink("clock", "t")
	k.expectRecords("clock.t", sequence("", 1, 0, len(stamps)))
	for i, r := range k.read("clock.t", kgo.ReadCommitted()) {
		original := []byte(strconv.FormatInt(stamps[i].UnixMilli(), 10))
		kept := slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return bytes.Equal(h.Value, original) })
		replaced := kept && !r.Timestamp.Before(now) && !r.Timestamp.After(time.Now())
		if wrong := i%2 == 1; wrong && !replaced || !wrong && !r.Timestamp.Equal(stamps[i]) {
			t.Errorf("a record of %v arrived with %v and the headers %q", stamps[i], r.Timestamp, r.Headers)
		}
	}
}

// A downlink copies the committed records once and in order, through kills of cairn and an outage.
func TestDownlink(t *testing.T) {
	k, s := central(t), startSite(t, 1)
	k.createTopic("prices", 3)
	s.do(append([]string{"create", "up", "--type", "downlink", "topics=prices"}, k.addUser("reader", "prices", kadm.OpRead)...)...)
	var want []*kgo.Record
	producer := k.newClient(kgo.TransactionalID("prices"))
	for round := range 6 {
		k.link.down.Store(round == 3)
		committed := sequence("prices", 3, 600*round, 600*round+300)
		harness.Must(t, transact(harness.Context(t), producer, true, committed...))
		harness.Must(t, transact(harness.Context(t), producer, false, sequence("prices", 3, 600*round+300, 600*round+600)...))
		if round != 3 {
			s.awaitEnd("prices", len(want)+1)
		}
		want = append(want, committed...)
		s.Kill()
		s.Start()
	}
	s.expectRecords("prices", want)
}
