package main

import (
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
)

// A group whose partitions the server assigns is shown like any other.
func TestServedGroupIsDescribed(t *testing.T) {
	t.Parallel()
	s := serveNode(t)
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

func TestLagIsTheSameEverywhere(t *testing.T) {
	t.Parallel()
	s := serveNode(t)
	s.report([]step{
		{line: "topic create t --partitions 2"}, {line: "produce t -p 0 a b c d e"}, {line: "produce t -p 1 a b c"},
		{line: "group reset partial --topic t -p 0 --offset 1"}, {line: "group reset queue --share --topic t -p 0 --offset 1"},
		{line: "topic trim t --partition 0 --before 3"},
	})
	for name, options := range map[string][]kgo.Opt{"classic": nil, "served": {kgo.ServerSideBalancer()}} { // these never commit
		c, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.at["kafka"].String()), kgo.ConsumerGroup(name), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())...)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if err := c.PollFetches(t.Context()).Err(); err != nil {
			t.Fatal(err)
		}
	}
	sum := func(text, pattern string) (total int) {
		for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			n, _ := strconv.Atoi(m[1])
			total += n
		}
		return total
	}
	get := func(path string) string {
		resp, err := http.Get("http://" + s.at["http"].String() + path)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		return string(body)
	}
	for name, want := range map[string][2]int{"partial": {7, 2}, "queue": {2, 2}, "classic": {5, 0}, "served": {5, 0}} {
		rows, listed, metrics := s.do("", "group describe --json "+name).out, get("/api/v1/groups?filter="+name), get("/metrics")
		for i, figure := range []string{"lag", "deleted_unread"} {
			if name == "queue" && i == 1 {
				continue // the leader soon moves a share group's start offset
			}
			got := [3]int{
				sum(rows, `"`+figure+`":(-?\d+)`), sum(listed, `"`+figure+`":"(\d+)`),
				sum(metrics, `cairn_group_`+figure+`_records\{group="`+name+`".* (\d+)`),
			}
			if got != [3]int{want[i], want[i], want[i]} {
				t.Errorf("the %s of %s is %v in the command, the API and the metric, want %d", figure, name, got, want[i])
			}
		}
	}
	s.report([]step{{line: "group describe partial", out: []string{"lag 7, 2 deleted unread", "partial t 1 -1 3 3 - - 0"}}})
}
