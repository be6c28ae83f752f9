package fleet

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"cairn/engine/api"
)

var start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func second(n int) time.Time { return start.Add(time.Duration(n) * time.Second) }

// historyOf reads words such as 120:a1!, which have a second, a sender and its node. ! marks a problem,
// ? the lack of a quorum, and # an invalid record.
func historyOf(script string) (h History) {
	for word := range strings.FieldsSeq(script) {
		var at int
		fmt.Sscanf(word, "%d:%s", &at, &word)
		h.Next++
		if word == "#" {
			h.add(Entry{Received: second(at), Err: errCompressed})
			continue
		}
		h.add(Entry{Received: second(at), Report: &api.FleetReport{
			IntervalSeconds: 120, Sender: word[:1], Node: int32(word[1] - '0'), Quorum: !strings.Contains(word, "?"), ProblemCount: int32(strings.Count(word, "!")),
		}})
	}
	return h
}

func TestStates(t *testing.T) {
	for name, c := range map[string]struct {
		script string
		now    int
		want   string
	}{
		"new":                     {"", 0, NeverSeen},
		"two missed":              {"0:a1", 360, OK},
		"three missed":            {"0:a1!", 361, Silent},
		"a new problem":           {"0:a1 120:a1!", 130, Bad},
		"a rolling restart":       {"0:a1 100:b2! 110:c3!", 130, Bad},
		"a lasting problem":       {"0:a1! 120:a1!", 130, Bad + " again"},
		"a node is cut off":       {"0:a1 30:b2? 120:a1 150:b2?", 200, OK},
		"no quorum":               {"0:a1 30:b2? 120:a1? 150:b2?", 160, Bad + " again"},
		"a delayed report":        {"0:a1 121:b2 122:a1", 130, OK},
		"a clone":                 {"0:a1 50:b1 120:a1 170:b1", 200, Duplicate},
		"a clone, another leader": {"0:a1 50:b2 120:a1 170:b2", 200, Duplicate},
		"the clone has stopped":   {"0:a1 50:b1 120:a1 170:b1 240:a1 360:a1 480:a1", 540, OK},
		"not a report":            {"0:a1 10:#", 20, Invalid},
		"a report again":          {"0:# 10:a1", 20, OK},
		"a wrong clock":           {"9000:a1", 0, Unknown},
	} {
		site := Evaluate([]History{historyOf(c.script)}, second(c.now), Outage{})[0]
		if site.Repeated {
			site.State += " again"
		}
		if site.State != c.want {
			t.Errorf("%s: the site is %s, want %s", name, site.State, c.want)
		}
	}
}

func TestOutageExcusesOnlySitesThatWereAlive(t *testing.T) {
	histories := []History{historyOf("0:a1"), historyOf("1000:a1"), historyOf("1010:a1 4999:a1 5300:a1")}
	for now, want := range map[int]string{5360: "silent unknown ok", 5361: "silent silent ok"} {
		s := Evaluate(histories, second(now), Outage{Ended: second(5000)})
		if got := s[0].State + " " + s[1].State + " " + s[2].State; got != want {
			t.Errorf("at %d s the sites are %s, want %s", now, got, want)
		}
	}
}

func TestOneClusterIsNeverADuplicate(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		var h History
		senders, leader, now := []uint64{1, 2, 3}, 0, 0
		for range 100 {
			node := random.IntN(len(senders))
			switch random.IntN(8) {
			case 0: // an election
				leader, senders[node] = node, random.Uint64()
			case 1: // a restart
				senders[node] = random.Uint64()
			}
			now += random.IntN(100)
			h.add(Entry{Received: second(now), Report: &api.FleetReport{IntervalSeconds: 120, Node: int32(node), Sender: fmt.Sprint(senders[node]), Quorum: node == leader}})
			if state := h.evaluate(second(now), Outage{}).State; state != OK && state != Bad || len(h.Entries) > EntriesMax {
				t.Fatalf("seed %d: the site is %s, with %d entries", seed, state, len(h.Entries))
			}
		}
	}
}
