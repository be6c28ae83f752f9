package delivery

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"cairn/engine/servicekit/kafkaclient"
)

// lazySource has numbered records, and the stored state of their Writer.
type lazySource struct {
	model
	records []Record
	state   []byte
	saves   int
	saved   chan struct{}
	faulty  bool
	// step runs at each step of the Writer.
	step func()
}

func (s *lazySource) open(t *testing.T, random *rand.Rand) *Writer {
	w := &Writer{cfg: Config{
		Topic: "t", State: s.state,
		Save: func(_ context.Context, state []byte) error {
			s.state, s.saves = state, s.saves+1
			select {
			case s.saved <- struct{}{}:
			default:
			}
			return nil
		},
		Replay: func(_ context.Context, from, to []byte) ([]Record, error) {
			return s.records[index(from):index(to)], nil
		},
	}}
	w.locate = func(context.Context, string) (*kafkaclient.Topic, error) {
		return &kafkaclient.Topic{Name: "t", Leaders: make([]kafkaclient.Leader, 1)}, nil
	}
	w.pause = func(context.Context, int) bool { return true }
	c := &connection{model: &s.model, random: random, step: func() { s.step() }, mayRead: true, idempotent: true, faulty: &s.faulty}
	if err := w.open(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	return w
}

func (s *lazySource) write(t *testing.T, w *Writer, count int) {
	from := len(s.records)
	for i := range count {
		s.records = append(s.records, Record{Value: []byte(strconv.Itoa(from + i))})
	}
	if err := w.WriteLazily(t.Context(), s.records[from:], func(n int) []byte { return []byte(strconv.Itoa(from + n)) }); err != nil {
		t.Fatal(err)
	}
}

func (s *lazySource) expectAllOnce(t *testing.T) {
	t.Helper()
	var got []string
	for _, b := range s.log {
		for _, r := range b.records {
			got = append(got, r.value)
		}
	}
	if !slices.EqualFunc(got, s.records, func(value string, r Record) bool { return value == string(r.Value) }) {
		t.Fatalf("the target has %q of %d records", got, len(s.records))
	}
}

func TestLazyWritesStoreStateOnlyAfterFailures(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		s := &lazySource{model: model{countMax: 4}, faulty: seed > 0, step: func() {}}
		w := s.open(t, random)
		for range 30 {
			s.write(t, w, 1+random.IntN(6))
			if s.faulty && random.IntN(5) == 0 {
				w = s.open(t, random)
			}
		}
		s.expectAllOnce(t)
		if w.sender.Cloned || (s.saves > 0) != s.faulty {
			t.Fatalf("seed %d: the state was stored %d times, and is %s", seed, s.saves, s.state)
		}
	}
}

func TestALazyWriteThatHangsStoresItsPlan(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 0))
	s := &lazySource{model: model{countMax: 9}, saved: make(chan struct{}, 1), step: func() {}}
	w := s.open(t, random)
	s.write(t, w, 1)
	s.step = func() { <-s.saved; panic(errKilled) } // before the target has the batch
	func() {
		defer func() { _ = recover() }()
		s.write(t, w, 3)
	}()
	s.step = func() {}
	s.open(t, random)
	s.expectAllOnce(t)
}
