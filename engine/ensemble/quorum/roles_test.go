package quorum

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

const awayMax, thereMin = 5 * time.Minute, 30 * time.Second

// seats reads servers, the first of which is number 1: v votes, o observes, L leads and votes; x is
// away for a moment, X for good; t a person has told to observe; n has not got the log; y is there
// since a moment. A letter behind a dot is its rack.
func seats(text string) Roles {
	r := Roles{AwayMax: awayMax, ThereMin: thereMin}
	racks := map[int64]string{}
	for i, word := range strings.Fields(text) {
		what, rack, known := strings.Cut(word, ".")
		has := func(letters string) bool { return strings.ContainsAny(what, letters) }
		s := Seat{Server: int64(i + 1), Votes: has("vL"), Leads: has("L"), Pinned: has("t"), There: time.Hour}
		s.Ready = !s.Votes && !has("xXn")
		switch {
		case has("x"):
			s.Away, s.There = awayMax-1, 0
		case has("X"):
			s.Away, s.There = awayMax, 0
		case has("y"):
			s.There = thereMin - 1
		}
		if known {
			racks[s.Server] = rack
		}
		r.Seats = append(r.Seats, s)
	}
	r.Rack = func(id int64) (string, bool) { rack, known := racks[id]; return rack, known }
	return r
}

func TestWhoVotes(t *testing.T) {
	for _, test := range []struct {
		name, servers string
		votes         []int64 // nil: as before
	}{
		{"alone", "L", nil},
		{"a second listens", "L o", nil},
		{"a third makes three", "L o o", []int64{1, 2, 3}},
		{"of four the first three", "L o o o", []int64{1, 2, 3}},
		{"five at once", "L o o o o", []int64{1, 2, 3, 4, 5}},
		{"one that is away is passed over", "L ox o o", []int64{1, 3, 4}},
		{"two that are away", "L ox ox", nil},
		{"one has not got the log", "L o on", nil},
		{"one was told to observe", "L o ot", nil},
		{"three and a fourth", "L v v o", nil},
		{"three and two more", "L v v o o", []int64{1, 2, 3, 4, 5}},
		{"two grow to three", "L v o", []int64{1, 2, 3}},
		{"five stay five", "L v v v v o o o o", nil},

		{"a voter restarts", "L v vx o", nil},
		{"a voter stays away", "L v vX o", []int64{1, 2, 4}},
		{"and nobody is there for it", "L v vX", nil},
		{"nobody who has the log", "L v vX on", nil},
		{"nobody who may", "L v vX ot", nil},
		{"two of five, one for them", "L v v vX vX o", []int64{1, 2, 3, 5, 6}},
		{"two of five, two for them", "L v v vX vX o o", []int64{1, 2, 3, 6, 7}},
		{"two of five, nobody for them", "L v v vX vX", []int64{1, 2, 3}},
		{"one of five, nobody for it", "L v v v vX", nil},
		{"a leader is never away", "LX v v o", nil},

		{"one from each rack", "L.a o.a o.a o.b o.c", []int64{1, 2, 3, 4, 5}},
		{"three from three racks", "L.a o.a o.b o.c", []int64{1, 3, 4}},
		{"the place of one that is away", "L.a v.b vX o.a o.c", []int64{1, 2, 5}},
		{"three in one rack", "L.a v.a v.a o.b", []int64{1, 3, 4}},
		{"not the leader", "v.a L.a v.b o.c", []int64{2, 3, 4}},
		{"two racks, two and one", "L.a v.a v.b o.b", nil},
		{"a rack that is back since a moment", "L.a v.a v.a oy.b", nil},
		{"a rack that nobody knows", "L.a v.a v.a o", nil},
		{"a voter's rack that nobody knows", "L.a v.a v o.b", nil},
		{"a voter restarts, and may be back", "L.a v.a vx o.b", nil},
	} {
		got, why := seats(test.servers).Next(true)
		if !slices.Equal(got, test.votes) || (got == nil) != (why == "") {
			t.Errorf("%s: %v vote, want %v: %q", test.name, got, test.votes, why)
		}
	}
	r := seats("L v v o o")
	if r.Pending = true; len(r.Seats) != 5 {
		t.Fatal(r)
	}
	if got, _ := r.Next(true); got != nil {
		t.Errorf("%v are to vote before those that are to vote do", got)
	}
}

// Servers come and go, and stand in racks. No change costs the majority or makes an even number of
// an odd one; whoever was told to observe does; and when nothing happens any more, the roles
// settle: as many vote as can, in as many racks.
func TestRolesSettle(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		racks := rapid.IntRange(1, 4).Draw(t, "racks")
		var c Config
		away, reported, rack := map[int64]time.Duration{}, map[int64]bool{}, map[int64]string{}
		leader := int64(1)
		add := func() {
			id := int64(len(c.Servers) + 1)
			c.Servers = append(c.Servers, Server{ID: id, Observer: id > 1})
			rack[id] = fmt.Sprint(rapid.IntRange(1, racks).Draw(t, "rack"))
			reported[id] = id > 1 && rapid.IntRange(0, 9).Draw(t, "told") == 0
		}
		live := func(c Config) (n int) {
			for _, s := range c.Servers {
				if _, gone := away[s.ID]; !s.Observer && !gone {
					n++
				}
			}
			return n
		}
		step := func() bool {
			r := Roles{AwayMax: awayMax, ThereMin: thereMin, Rack: func(id int64) (string, bool) { _, gone := away[id]; return rack[id], !gone }}
			for _, s := range c.Servers {
				gone, is := away[s.ID]
				seat := Seat{Server: s.ID, Votes: !s.Observer, Leads: s.ID == leader, Pinned: reported[s.ID], Away: gone, Ready: s.Observer && !is}
				if !is {
					seat.There = time.Hour
				}
				r.Seats = append(r.Seats, seat)
			}
			votes, why := r.Next(true)
			if votes == nil {
				return false
			}
			next := c.Voting(votes)
			if next.Participants()%2 == 0 || live(next) < Majority(next.Participants()) || !slices.Contains(votes, leader) {
				t.Fatalf("%s: %v are to vote, and %v are away", why, votes, away)
			}
			for _, id := range votes {
				if reported[id] {
					t.Fatalf("%s: server %d was told to observe", why, id)
				}
			}
			c = next
			return true
		}
		settle := func() {
			for n := 0; step(); n++ {
				if n > 10 {
					t.Fatalf("no end of changes: %s", c.Lines())
				}
			}
		}
		add()
		for range rapid.IntRange(1, 30).Draw(t, "events") {
			id := int64(rapid.IntRange(1, len(c.Servers)).Draw(t, "server"))
			switch rapid.IntRange(0, 3).Draw(t, "event") {
			case 0:
				if len(c.Servers) < 9 {
					add()
				}
			case 1:
				if away[id] = time.Second; live(c) < Majority(c.Participants()) {
					delete(away, id) // nothing could be decided
				}
			case 2:
				delete(away, id)
			case 3:
				for id := range away {
					away[id] += awayMax
				}
			}
			if _, gone := away[leader]; gone {
				for _, s := range c.Servers {
					if _, gone := away[s.ID]; !s.Observer && !gone {
						leader = s.ID
					}
				}
			}
			if rapid.Bool().Draw(t, "settles") {
				settle()
			}
		}
		clear(away)
		settle()
		can, votes := map[string]int{}, map[string]int{}
		may := 0
		for _, s := range c.Servers {
			if !reported[s.ID] {
				can[rack[s.ID]]++
				may++
			}
			if !s.Observer {
				votes[rack[s.ID]]++
			}
		}
		if want := []int{1, 3, 5}[(min(max(may, 1), VotersMost)-1)/2]; c.Participants() != want {
			t.Fatalf("%d vote, and %d of %d may: %s", c.Participants(), want, may, c.Lines())
		}
		for a := range can {
			for b := range can {
				if votes[a] > votes[b]+1 && can[b] > votes[b] {
					t.Fatalf("%v vote by rack, of %v that may", votes, can)
				}
			}
		}
	})
}

// Three of three are not reached through two.
func TestAnOddNumberOfVotersStaysOdd(t *testing.T) {
	c := config(t, "server.1=a:1:2", "server.2=b:1:2", "server.3=c:1:2", "server.4=d:1:2:observer")
	all := func(uint64) bool { return true }
	near := func(ids ...uint64) func(uint64) bool {
		return func(id uint64) bool { return slices.Contains(ids, id) }
	}
	r := Found([]uint64{1, 2, 3}, []uint64{4}, nil)
	now := Membership{Voters: []uint64{1}, Learners: []uint64{2, 3, 4}}
	if s := Next(c, r, now, Peers{Live: all, Near: near(1, 2)}); !s.Empty() {
		t.Errorf("one of two that are to vote has the log: %+v", s)
	}
	if s := Next(c, r, now, Peers{Live: all, Near: all}); !slices.Equal(s.Promote, []uint64{2, 3}) {
		t.Errorf("both have it: %+v", s)
	}
	now = Membership{Voters: []uint64{1, 2, 4}, Learners: []uint64{3}}
	if s := Next(c, r, now, Peers{Live: all, Near: near(1, 2, 4)}); !s.Empty() {
		t.Errorf("who is to vote has not got the log: %+v", s)
	}
	if s := Next(c, r, now, Peers{Live: near(1, 2, 4), Near: all}); !slices.Equal(s.Demote, []uint64{4}) {
		t.Errorf("who is to vote is gone: %+v", s)
	}
	if s := Next(c, r, now, Peers{Live: near(1, 2, 3), Near: all}); !slices.Equal(s.Promote, []uint64{3}) || !slices.Equal(s.Demote, []uint64{4}) {
		t.Errorf("one for another: %+v", s)
	}
}
