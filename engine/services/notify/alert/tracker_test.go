package alert

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cairn/engine/control/doctor"
)

const day = 24 * time.Hour

// cluster runs the rounds of three nodes with the default delay, as the service does.
type cluster struct {
	now                 time.Duration
	nodes               [3]member
	upgrading, noQuorum bool
	onlyBad             bool
	received            []Entry
	perRound            int // limits the events that a node sends in a round
}

type member struct {
	tracker        Tracker
	book           Book
	started        time.Duration
	down, offline  bool // offline: no route to the target
	stale, sending bool
	problems       []Problem
}

func problem(code, subject string) Problem {
	return Problem{Finding: doctor.Finding{Grade: doctor.Bad, Code: doctor.Code(code), Subject: subject, Text: "text"}}
}

func newCluster() *cluster { return &cluster{now: time.Hour, perRound: 2 * EntriesMax} }

func (c *cluster) show(problems ...Problem) {
	for i := range c.nodes {
		c.nodes[i].problems = problems
	}
}

func (c *cluster) start(i int) {
	n := &c.nodes[i]
	n.tracker, n.started, n.down = Tracker{}, c.now, false
}

func (c *cluster) run(d time.Duration) {
	for end := c.now + d; c.now < end; c.now += 5 * time.Second {
		if i := int(c.now / (5 * time.Second) % 3); !c.nodes[i].down {
			c.step(i)
		}
	}
}

func (c *cluster) step(self int) {
	n := &c.nodes[self]
	r := &Round{Now: c.now, Wall: time.Unix(0, 0).Add(c.now), Delay: time.Minute, Self: int32(self + 1), Members: []int32{1, 2, 3}, Upgrading: c.upgrading}
	for i, m := range c.nodes {
		if !m.down {
			o := Observation{Node: int32(i + 1), Uptime: c.now - m.started, Problems: m.problems, Current: !c.noQuorum && !m.stale, Sending: m.sending}
			r.Observations, n.book = append(r.Observations, o.Filtered(func(f doctor.Finding) bool { return !c.onlyBad || f.Grade == doctor.Bad })), n.book.Merged(m.book)
		}
	}
	n.book = n.book.Merged(n.tracker.Step(r, n.book))
	if due := n.tracker.Due(r, n.book); !n.offline {
		n.sending, due = len(due) > c.perRound, due[:min(len(due), c.perRound)]
		c.received, n.book = append(c.received, due...), n.book.Merged(Delivered(due))
	}
	for _, o := range r.Observations {
		c.nodes[o.Node-1].book = n.book
	}
}

// expect runs the cluster, and checks the events since the last call.
func (c *cluster) expect(t rapid.TB, d time.Duration, want string) {
	t.Helper()
	c.run(d)
	var got []string
	for _, e := range c.received {
		if e.Missed {
			e.State = "missed"
		}
		got = append(got, fmt.Sprint(e.State, " ", e.Code))
	}
	if c.received = nil; strings.Join(got, ", ") != want {
		t.Fatalf("at %v: got %q, want %q", c.now, got, want)
	}
}

func TestUnchangedProblemIsSentOnceAcrossRestarts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c, p := newCluster(), problem("p", rapid.SampledFrom([]string{"cluster", "node/2"}).Draw(t, "subject"))
		if c.nodes[1].problems = []Problem{p}; p.Subject == "cluster" {
			c.show(p)
		}
		c.noQuorum = rapid.Bool().Draw(t, "no quorum")
		c.expect(t, 55*time.Second, "")
		c.expect(t, 25*time.Second, "opened p")
		for range 20 {
			i := rapid.IntRange(0, 2).Draw(t, "node")
			c.start(i)
			c.nodes[i].down, c.noQuorum = rapid.Bool().Draw(t, "down"), rapid.Bool().Draw(t, "no quorum")
			c.now += time.Duration(rapid.IntRange(0, 1).Draw(t, "days")) * day
			c.expect(t, time.Duration(rapid.IntRange(0, 300).Draw(t, "seconds"))*time.Second, "")
		}
		c.noQuorum = false
		c.start(1)
		c.show()
		c.expect(t, 5*time.Minute, "resolved p")
	})
}

func TestAProblemThatRestartsAsANoteStaysOpen(t *testing.T) {
	c, bad, note := newCluster(), problem("p", "link"), problem("p", "link")
	c.onlyBad, note.Grade = true, doctor.Note
	c.show(bad)
	c.expect(t, 2*time.Minute, "opened p")
	c.start(1)
	c.show(note)
	c.expect(t, time.Hour, "")
	c.show(bad)
	c.expect(t, 5*time.Minute, "")
	c.show(note)
	c.expect(t, 5*time.Minute, "resolved p")
}

func TestAnUnlistedProblemStaysOpen(t *testing.T) {
	c := newCluster()
	c.show(problem("other", "a"), problem("share-p", "a"))
	c.expect(t, 2*time.Minute, "opened other, opened share-p")
	c.show(problem("share-findings-unlisted", ""))
	c.expect(t, time.Hour, "opened share-findings-unlisted, resolved other")
	c.show()
	c.expect(t, 5*time.Minute, "resolved share-p, resolved share-findings-unlisted")
}

func TestRollingRestartIsSilent(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c, secondsMax := newCluster(), 45
		if c.upgrading = rapid.Bool().Draw(t, "lock"); c.upgrading {
			secondsMax = 300
		}
		for _, i := range rapid.Permutation([]int{0, 1, 2}).Draw(t, "order") {
			c.nodes[i].down = true
			c.show(problem("unreachable", fmt.Sprint("node/", i+1)), problem("leaderless", "cluster"))
			c.run(time.Duration(rapid.IntRange(1, secondsMax).Draw(t, "down")) * time.Second)
			c.start(i)
			c.show()
			c.run(time.Duration(rapid.IntRange(0, 90).Draw(t, "pause")) * time.Second)
		}
		c.upgrading = false
		c.expect(t, 5*time.Minute, "")
	})
}

func TestSlowRestartsAreSilentUnlessTheyNeverEnd(t *testing.T) {
	c := newCluster()
	c.upgrading = true
	c.show(problem("leaderless", "cluster"))
	for i := range 7 { // as in a larger cluster, where node 1 restarts last
		c.nodes[1+i%2].down = true
		c.expect(t, 4*time.Minute, "")
		c.start(1 + i%2)
	}
	c.expect(t, 3*time.Minute, "opened leaderless")
}

func TestStuckUpgradeAndLostRecordsAreSent(t *testing.T) {
	c, lost := newCluster(), problem("lost", "connector/c")
	c.upgrading, lost.Effect, lost.Records = true, "dropped", 1
	c.show(lost, problem("p", "node/1"))
	c.expect(t, 2*time.Minute, "opened lost")
	c.expect(t, 9*time.Minute, "opened p")
	lost.Records++
	c.show(lost, problem("p", "node/1"))
	c.expect(t, 23*time.Hour, "")
	c.expect(t, 2*day, "worsened lost")
}

func TestEventsSurviveAnOutage(t *testing.T) {
	c := newCluster()
	for i := range c.nodes {
		c.nodes[i].offline = true
	}
	c.show(problem("a", "cluster"), problem("b", "cluster"))
	c.run(5 * time.Minute)
	c.show(problem("b", "cluster"))
	c.expect(t, time.Hour, "")
	c.nodes[2].offline = false
	c.expect(t, time.Hour, "opened b, missed a")
}

func TestFlappingIsDamped(t *testing.T) {
	for _, period := range []time.Duration{30 * time.Second, 5 * time.Minute, time.Hour} {
		c := newCluster()
		for c.now < day {
			c.show(problem("p", "node/1"))
			c.run(period)
			c.show()
			c.run(period)
		}
		if n := len(c.received); n == 0 || n > 2*flapsMax+1 {
			t.Errorf("a period of %v causes %d events", period, n)
		}
	}
}

func TestServiceMayTakeTimeToNoticeAgain(t *testing.T) {
	c, p := newCluster(), problem("stalled", "connector/c")
	p.Gradual = true
	c.show(p)
	c.expect(t, 2*time.Minute, "opened stalled")
	c.start(2)
	c.show()
	c.run(15 * time.Minute)
	c.show(p)
	c.expect(t, time.Minute, "")
	c.show()
	c.expect(t, 3*time.Minute, "resolved stalled")
}

func TestStaleNodeSpeaksOnlyForItself(t *testing.T) {
	c := newCluster()
	c.nodes[0].stale = true
	c.nodes[0].problems = []Problem{problem("quorum", "cluster"), problem("other", "node/11"), problem("disk", "node/1/directory/d")}
	c.expect(t, 2*time.Minute, "opened disk")
}

func TestBookIsBounded(t *testing.T) {
	c := newCluster()
	for generation := range 4 {
		var many []Problem
		for i := range 600 {
			many = append(many, problem("p", fmt.Sprint("site/", generation, "-", i)))
		}
		c.show(many...)
		c.run(90 * time.Second)
	}
	if n := len(c.nodes[0].book); c.nodes[0].book.remaining() < 0 || n > 2*EntriesMax+1 || !slices.ContainsFunc(c.received, func(e Entry) bool { return e.Code == codeOverflow }) {
		t.Fatalf("the book has %d entries, or the overflow was not sent", n)
	}
	c.show()
	c.run(5 * time.Minute)
	c.received = nil
	c.show(problem("new", "cluster"))
	c.expect(t, 2*time.Minute, "opened new")
}

func TestBacklogHasOneSender(t *testing.T) {
	c := newCluster()
	c.perRound = 50
	var many []Problem
	for i := range 500 {
		many = append(many, problem("p", fmt.Sprint("site/", i)))
	}
	c.nodes[0].problems = many
	c.run(2 * time.Minute) // longer than the others wait for a node that sends nothing
	if len(c.received) == 0 || len(c.received) == len(many) || c.nodes[1].sending || c.nodes[2].sending {
		t.Fatalf("%d events have arrived, or another node has taken over", len(c.received))
	}
	c.nodes[0].down = true
	c.run(3 * time.Minute)
	if len(c.received) != len(many) {
		t.Fatalf("%d events have arrived after the sender's failure", len(c.received))
	}
}

func TestBookForgetsOldSettledEntries(t *testing.T) {
	settled := func(name string, count int, at time.Duration) Book {
		b := Book{}
		for i := range count {
			e := Entry{Problem: problem(name, fmt.Sprint(i)), State: Resolved, Sent: true, Serial: 2, Time: int64(at.Seconds())}
			b[e.Key()] = e
		}
		return b
	}
	b := Book{}.Merged(settled("a", 500, 0)).Merged(settled("b", 1, day))
	if later := b.Merged(settled("c", 1, 8*day)); len(b) != 501 || len(later) != settledMin {
		t.Fatalf("the book has %d entries after a day, and %d after a week", len(b), len(later))
	}
}

func TestMergesConverge(t *testing.T) {
	books := rapid.MapOf(rapid.SampledFrom([]string{"a", "b"}), rapid.Custom(func(t *rapid.T) Entry {
		return Entry{Serial: rapid.Int64Range(1, 3).Draw(t, "serial"), Sent: rapid.Bool().Draw(t, "sent"), Author: rapid.Int32Range(1, 3).Draw(t, "author")}
	}))
	rapid.Check(t, func(t *rapid.T) {
		a, b, c := Book(books.Draw(t, "a")), Book(books.Draw(t, "b")), Book(books.Draw(t, "c"))
		if x, y := a.Merged(b).Merged(c), c.Merged(b.Merged(a)).Merged(b); !maps.Equal(x, y) {
			t.Fatalf("%v differs from %v", x, y)
		}
	})
}
