package delivery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/kafkaclient"
)

// scenario is what a seed chooses before its schedule starts.
type scenario struct{ MayRead, Shared, Forgets, Clones, Idempotent bool }

// site is a disk: a source, and the stored state of its Writer.
type site struct {
	name       string
	records    []Record
	state      []byte
	generation int
	owner      *owner
	// inherited is the number of records that the site shares with a copy of its disk.
	inherited int
}

// owner is a Writer on a coroutine, which yields before and after each effect.
type owner struct {
	next func() (struct{}, bool)
	stop func()
	done bool
}

type world struct {
	scenario
	model
	random *rand.Rand
	faulty bool
	sites  []*site
	owners []*owner // including replaced ones that still run
	dead   map[string]bool
	clock  int64
}

var errKilled, errFenced = errors.New("killed"), errors.New("fenced")

func (w *world) produce(s *site) {
	w.clock++
	value := fmt.Sprintf("%s/%d", s.name, len(s.records))
	if w.random.IntN(40) == 0 {
		value = "!" + value
	}
	s.records = append(s.records, Record{Timestamp: w.clock, Value: []byte(value)})
}

func index(position []byte) int {
	n, _ := strconv.Atoi(string(position))
	return n
}

// takeOver starts a new owner. The previous one keeps running.
func (w *world) takeOver(s *site) {
	s.generation++
	o, generation, state := &owner{}, s.generation, s.state
	o.next, o.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if p := recover(); p != nil && p != errKilled {
				panic(p)
			}
		}()
		step := func() {
			if !yield(struct{}{}) {
				panic(errKilled)
			}
		}
		if err := w.write(s, generation, state, step); err != nil && err != errFenced {
			panic(err)
		}
	})
	s.owner, w.owners = o, append(w.owners, o)
}

func (w *world) write(s *site, generation int, state []byte, step func()) error {
	ctx := context.Background()
	c := &connection{model: &w.model, random: w.random, step: step, mayRead: w.MayRead, idempotent: w.Idempotent, faulty: &w.faulty, outagesAt: w.outages}
	writer := &Writer{exclusive: !w.Shared, cfg: Config{
		Topic: "t", State: state,
		Save: func(_ context.Context, state []byte) error {
			if step(); s.generation != generation {
				return errFenced
			}
			s.state = state
			step()
			return nil
		},
		Replay: func(_ context.Context, from, to []byte) ([]Record, error) {
			return s.records[index(from):index(to)], nil
		},
		DeadLetter: func(_ context.Context, r Record, _ error) error {
			w.dead[string(r.Value)] = true
			return nil
		},
	}}
	writer.locate = func(context.Context, string) (*kafkaclient.Topic, error) {
		return &kafkaclient.Topic{Name: "t", Leaders: make([]kafkaclient.Leader, 1)}, nil
	}
	writer.pause = func(context.Context, int) bool {
		step()
		c.outagesAt = w.outages
		return true
	}
	err := writer.open(ctx, c)
	for err == nil {
		step()
		from := index(writer.Position())
		if to := min(from+1+w.random.IntN(6), len(s.records)); to > from {
			err = writer.Write(ctx, s.records[from:to], func(n int) []byte { return []byte(strconv.Itoa(from + n)) })
		} else if err = writer.Flush(ctx); !w.faulty {
			break
		}
	}
	return err
}

func (w *world) advance(o *owner) {
	if _, running := o.next(); !running {
		o.done = true
		w.owners = slices.DeleteFunc(w.owners, func(other *owner) bool { return other == o })
	}
}

func (w *world) event() {
	s := w.sites[w.random.IntN(len(w.sites))]
	switch n := w.random.IntN(100); {
	case n < 12:
		w.produce(s)
	case n < 15:
		s.owner.stop()
		w.takeOver(s)
	case n < 17 && w.Idempotent:
		w.takeOver(s)
	case n < 19 && w.Forgets:
		w.forget()
	case n < 20:
		w.committed, w.restarted = len(w.log), len(w.log)
	case n < 22:
		w.failOver()
	case n < 26 && len(w.delayed) > 0:
		i := w.random.IntN(len(w.delayed))
		w.append(w.delayed[i])
		w.delayed = slices.Delete(w.delayed, i, i+1)
	case n < 27 && w.Clones && len(w.sites) < 3:
		s.inherited = len(s.records)
		clone := &site{name: "clone" + strconv.Itoa(len(w.sites)), records: slices.Clone(s.records), state: s.state, inherited: s.inherited}
		w.sites = append(w.sites, clone)
		w.takeOver(clone)
	case n > 26 && n < 31 && w.Shared:
		w.clock++
		other := batch.NewBuilder(batch.NewOptions())
		for range 1 + w.random.IntN(3) {
			other.Append(w.clock, nil, []byte("other"))
		}
		data, _ := other.Build(nil)
		w.append(data)
		w.committed = len(w.log)
	case n > 30:
		w.advance(w.owners[w.random.IntN(len(w.owners))])
	}
}

func runSchedule(seed uint64) *world {
	random := rand.New(rand.NewPCG(seed, 0))
	w := &world{random: random, faulty: true, dead: map[string]bool{}, sites: []*site{{name: "site"}}}
	w.scenario = scenario{MayRead: seed&1 != 0, Shared: seed&2 != 0, Forgets: seed&4 != 0, Clones: seed&24 == 0, Idempotent: seed%25 != 0}
	w.countMax = 3 + random.Int32N(6)
	w.takeOver(w.sites[0])
	for range 500 {
		w.event()
	}
	for w.faulty = false; len(w.owners) > 0; {
		w.advance(w.owners[random.IntN(len(w.owners))])
	}
	for _, s := range w.sites { // an owner may have finished just before its last records
		for w.takeOver(s); !s.owner.done; {
			w.advance(s.owner)
		}
	}
	for _, data := range w.delayed {
		w.append(data)
	}
	return w
}

// verify returns the number of records that have arrived twice, and the number that were counted.
func (w *world) verify() (repeated, counted int64, err error) {
	first, copies, offset := map[string]int{}, map[string]int64{}, 0
	for _, b := range w.log {
		for _, r := range b.records {
			if offset++; copies[r.value] == 0 {
				first[r.value] = offset
			}
			copies[r.value]++
		}
	}
	for _, s := range w.sites {
		var state writerState
		if err := json.Unmarshal(s.state, &state); err != nil || state.Plan != nil || index(state.Position) != len(s.records) {
			return 0, 0, fmt.Errorf("%s ends with the state %s after %d records", s.name, s.state, len(s.records))
		}
		counted += state.PossiblyTwice
		previous := 0
		for i, r := range s.records {
			switch value := string(r.Value); {
			case value[0] == '!' != w.dead[value]:
				return 0, 0, fmt.Errorf("%s: dead letter is %v", value, w.dead[value])
			case value[0] == '!':
			case first[value] <= previous:
				return 0, 0, fmt.Errorf("%s is lost or out of order", value)
			default:
				if previous = first[value]; i >= s.inherited { // both copies of a disk send what they share
					repeated += copies[value] - 1
				}
			}
		}
	}
	return repeated, counted, nil
}

func TestSeededFaultSchedules(t *testing.T) {
	var repeatedAll, exact int64
	for seed := range uint64(1000) {
		w := runSchedule(seed)
		repeated, counted, err := w.verify()
		canReport := w.Idempotent && !w.Clones && (w.MayRead || !w.Shared)
		switch {
		case err != nil:
		case repeated > counted:
			err = fmt.Errorf("%d records arrived twice, but only %d were counted", repeated, counted)
		case repeated > 0 && w.Idempotent && !w.Forgets:
			err = fmt.Errorf("%d records arrived twice, although the target remembered the producer", repeated)
		case canReport && (repeated > 0 || counted > 0 && !w.Shared):
			err = fmt.Errorf("%d records were counted and %d arrived twice, although the target could tell", counted, repeated)
		}
		if err != nil {
			t.Fatalf("seed %d, %+v: %v", seed, w.scenario, err)
		}
		if repeatedAll += repeated; canReport && w.outages > 0 {
			exact++
		}
	}
	if repeatedAll == 0 || exact < 200 {
		t.Errorf("the schedules are too mild: %d repeated records, and %d exact runs with forgotten producers", repeatedAll, exact)
	}
}
