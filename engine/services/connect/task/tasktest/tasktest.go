// Package tasktest runs a connector type without the runtime, with its state in memory. It is for
// tests only.
package tasktest

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/services/connect/ledger"
	"cairn/engine/services/connect/task"
	"cairn/platform/clock"
)

// NewEnv returns an environment with the given settings, as if they came from cairn.toml, and with
// an empty *State. Its Kafka clients connect to the given brokers. The caller may change its fields.
func NewEnv(t testing.TB, typ *task.Type, settings map[string]string, brokers ...string) *task.Env {
	t.Helper()
	config, err := typ.Parse(settings, true)
	if err != nil {
		t.Fatal(err)
	}
	env := &task.Env{
		Name: "test", Config: config, ClusterID: "test-cluster", NodeID: 1, Clock: clock.System(), MemoryBytes: 4 << 20,
		Log: slog.New(slog.NewTextHandler(t.Output(), nil)), State: &State{}, Meters: &task.Meters{},
		Origin: "test-cluster", Ledger: ledger.NewAccount(), Dial: new(net.Dialer).DialContext,
		Kafka: func(options ...kgo.Opt) (*kgo.Client, error) {
			if len(brokers) == 0 {
				return nil, errors.New("this test has no broker")
			}
			client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(brokers...), kgo.DisableClientMetrics()}, options...)...)
			if err == nil {
				t.Cleanup(client.Close)
			}
			return client, err
		},
		NodeCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return nil, errors.New("this test has no CA") },
		Fail:            func(err error) { t.Errorf("the task failed: %v", err) },
	}
	if typ.Holds != nil {
		env.Holder = &Holder{env: env}
	}
	return env
}

// Start calls the type's Run on a new goroutine. stop ends the task, closes its Kafka clients, and
// returns its failure, or nil if it had none. done is closed when Run has returned. The end of the
// test also stops the task.
func Start(t testing.TB, typ *task.Type, env *task.Env) (stop func() error, done <-chan struct{}) {
	ctx, cancel := context.WithCancelCause(context.Background())
	clients, closeClients := context.WithCancel(context.Background())
	open, ended := env.Kafka, make(chan struct{})
	env.Fail = cancel
	env.Kafka = func(options ...kgo.Opt) (*kgo.Client, error) {
		client, err := open(options...)
		if err == nil {
			context.AfterFunc(clients, client.Close)
		}
		return client, err
	}
	go func() {
		defer close(ended)
		defer closeClients()
		cancel(typ.Run(ctx, env))
	}()
	stop = func() error {
		cancel(nil)
		<-ended
		if err := context.Cause(ctx); !errors.Is(err, context.Canceled) {
			return err
		}
		return nil
	}
	t.Cleanup(func() { _ = stop() }) // a test that expects a result calls stop itself
	return stop, ended
}

// State implements task.State in memory. The zero value is an empty state.
type State struct {
	// BeforeCommit, if not nil, is called before each write. Its error fails the commit.
	BeforeCommit func(task.Change) error

	mu      sync.Mutex // protects the fields below
	values  map[string][]byte
	commits int
	fenced  bool
}

// Get implements task.State.
func (s *State) Get(key string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.values[key]
}

// Keys implements task.State.
func (s *State) Keys() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.values))
}

// Commit implements task.State.
func (s *State) Commit(ctx context.Context, c task.Change) error {
	if s.BeforeCommit != nil {
		if err := s.BeforeCommit(c); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	put, err := c.Effective(s.values)
	switch {
	case err != nil:
		return err
	case s.fenced:
		return task.ErrFenced
	case ctx.Err() != nil:
		return ctx.Err()
	case len(put) == 0:
		return nil
	case s.values == nil:
		s.values = map[string][]byte{}
	}
	maps.Copy(s.values, put)
	maps.DeleteFunc(s.values, func(_ string, value []byte) bool { return value == nil })
	s.commits++
	return nil
}

// Commits returns the number of commits that have changed something.
func (s *State) Commits() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.commits
}

// TakeOver fences this state, and returns the state that a new owner would load.
func (s *State) TakeOver() *State {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fenced = true
	return &State{values: maps.Clone(s.values)}
}

// Incidents returns the sum of the incidents of each code, for an environment from NewEnv.
func Incidents(env *task.Env) map[task.Code]task.Incident {
	all := map[task.Code]task.Incident{}
	for code, e := range env.Ledger.(*ledger.Account).Book() {
		if code != ledger.CodeDeadLetters {
			all[code] = task.Incident{Code: code, Effect: e.Effect, Records: e.Records, Text: e.Text}
		}
	}
	return all
}
