package main

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/internal/cli"
)

// A group whose partitions the server assigns is shown like any other.
func TestServedGroupIsDescribed(t *testing.T) {
	t.Parallel()
	s := serveBox(t)
	for _, line := range []string{"topic create t --partitions 2", "produce t"} {
		if r := s.do("a\nb\nc\n", line); r.code != cli.ExitOK {
			t.Fatalf("%+v", r)
		}
	}
	c, err := kgo.NewClient(kgo.SeedBrokers(s.at["kafka"].String()), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.ServerSideBalancer(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for n := 0; n < 3; {
		fetches := c.PollFetches(t.Context())
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		n += fetches.NumRecords()
	}
	r := s.do("", "group describe g")
	if r.code != cli.ExitOK || !strings.Contains(r.out, "Group g: Stable, 1 member, lag 3") || strings.Count(r.out, "127.0.0.1") != 2 {
		t.Errorf("%+v", r)
	}
	if r := s.do("", "group reset g --topic t --to start"); r.code != cli.ExitFailed || !strings.Contains(r.errs, "group g has active members") {
		t.Errorf("%+v", r)
	}
	if err := c.CommitUncommittedOffsets(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.Close()
	for line, want := range map[string]string{"group describe g": "Group g: Empty, 0 members, lag 0", "group list": "  consumer  consumer"} {
		if r := s.do("", line); r.code != cli.ExitOK || !strings.Contains(r.out, want) {
			t.Errorf("%+v, want %q", r, want)
		}
	}
	if r := s.do("", "group describe none"); r.code != cli.ExitFailed || !strings.Contains(r.errs, "describe group none") {
		t.Errorf("%+v", r)
	}
}
