package connect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/base/backoff"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/logtap"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/ledger"
	"cairn/engine/services/connect/task"
)

// errorBytesMax limits the text of an error in a status.
const errorBytesMax = 2000

// call calls a function of a connector type with a new Env, and releases the Env afterwards. A panic
// becomes an error. If the function has called Env.Fail, that error is the result.
func (r *Runtime) call(ctx context.Context, name string, config settings.Config, state task.State, meters *task.Meters, f func(context.Context, *task.Env) error) error {
	clusterID := r.deps.Kafka.Catalog().ClusterID
	if clusterID == "" {
		return errors.New("the cluster is starting, and has no ID yet")
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	clients := r.newClients(name)
	defer clients.close()
	// Closing the clients releases a task that waits for a broker although its context has ended.
	defer context.AfterFunc(ctx, func() {
		if backoff.Sleep(clients.ctx, stopTimeout) {
			clients.close()
		}
	})()
	env := &task.Env{
		Name: name, Config: config, ClusterID: clusterID, Origin: clusterID, Ledger: ledger.NewAccount(), NodeID: r.cfg.NodeID, Clock: r.deps.Clock, Log: r.logger(name, config),
		MemoryBytes: r.cfg.Limits.TaskBytes, State: state, Meters: meters, NodeLog: logtap.Of(r.deps.Log),
		Spool: r.deps.Spool, Dial: r.deps.Dial, Kafka: clients.open, NodeCertificate: r.deps.NodeCertificate, Logins: r.deps.Logins, Fail: fail, Running: r.runningTasks,
		Schemas: r.deps.Schemas, Centre: r.deps.Centre, Stored: func(typeName string) []task.Peer { return r.peers(knownSnapshot(r), typeName, "") },
		Peers: func(ctx context.Context) ([]task.Peer, error) {
			s, err := r.readLatest(ctx)
			if err != nil {
				return nil, err
			}
			return r.peers(s, config.String(task.TypeSetting), ""), nil
		},
	}
	if k := r.deps.Kafka; k != nil {
		env.Lineages = lineages{r}
		env.HasTargetLife = func() bool { return k.Catalog().Settings.Int("cairn.flash.life.years") > 0 }
	}
	if s := r.latest.Load(); s != nil && s.connectors[name] != nil {
		env.Origin = cmp.Or(s.connectors[name].Origin, clusterID)
	}
	err := func() error {
		defer env.Recover()
		return f(ctx, env)
	}()
	if cause := context.Cause(ctx); cause != nil && (err != nil || cause != ctx.Err()) { //nolint:errorlint // Fail sets a different value
		return cause
	}
	return err
}

// describe returns an error's text, without secrets and of limited length.
func describe(err error, config settings.Config) string { return shorten(config.Redact(err.Error())) }

func shorten(text string) string {
	if len(text) > errorBytesMax {
		text = text[:errorBytesMax] + "…"
	}
	return strings.ToValidUTF8(text, "?")
}

// clients are the Kafka clients of one Env.
type clients struct {
	runtime *Runtime
	id      string
	ctx     context.Context
	cancel  context.CancelFunc

	mu  sync.Mutex // protects all; nothing but kgo.NewClient is called while it is held
	all map[*kgo.Client]bool
}

func (r *Runtime) newClients(name string) *clients {
	c := &clients{runtime: r, id: "cairn-connect-" + name, all: map[*kgo.Client]bool{}}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// open implements task.Env.Kafka.
func (c *clients) open(options ...kgo.Opt) (*kgo.Client, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil {
		return nil, kgo.ErrClientClosed
	}
	client, err := host.NewKafka(c.ctx, c.runtime.cfg.NodeID, c.runtime.dialKafka, append([]kgo.Opt{
		kgo.ClientID(c.id), kgo.WithHooks(c), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RetryBackoffFn(func(tries int) time.Duration { return min(time.Duration(tries)*50*time.Millisecond, time.Second) }),
		kgo.AlwaysRetryEOF(), // a stopping node closes new connections, which kgo would take for a missing login
	}, options...)...)
	if err != nil {
		return nil, err
	}
	c.all[client] = true
	return client, nil
}

// OnClientClosed implements kgo.HookClientClosed.
func (c *clients) OnClientClosed(client *kgo.Client) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.all, client)
}

func (c *clients) close() {
	c.mu.Lock()
	c.cancel()
	all := c.all
	c.all = nil
	c.mu.Unlock()
	for client := range all {
		client.Close()
	}
}

func (r *Runtime) dialKafka(ctx context.Context, node int32) (net.Conn, error) {
	if node != r.cfg.NodeID {
		return dial(ctx, r.deps.Kafka.Dial, node)
	}
	near, far := net.Pipe()
	go r.deps.Kafka.Serve(far)
	return near, nil
}

// dial is host.Dial with the errors that kgo retries.
func dial(ctx context.Context, open func(uint64) (net.Conn, error), node int32) (net.Conn, error) {
	conn, err := host.Dial(ctx, open, node)
	switch {
	case err == nil:
		return linkConn{conn}, nil
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case open == nil || node <= 0: // a retry cannot help
		return nil, err
	}
	return nil, &net.OpError{Op: "dial", Net: "link", Err: err} // kgo retries only errors of this type
}

// linkConn marks the link's errors as those of a closed connection. After an error that it does not
// know, kgo fails all buffered records, and so the task.
type linkConn struct{ net.Conn }

func (c linkConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	return n, asClosed(err)
}

func (c linkConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	return n, asClosed(err)
}

func asClosed(err error) error {
	if err == nil || err == io.EOF || errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	return fmt.Errorf("%w: %w", net.ErrClosed, err)
}

func (r *Runtime) logger(name string, config settings.Config) *slog.Logger {
	return slog.New(redactingHandler{r.deps.Log.With("connector", name).Handler(), config})
}

// redactingHandler masks a connector's secrets in its log lines.
type redactingHandler struct {
	slog.Handler
	config settings.Config
}

func (h redactingHandler) Handle(ctx context.Context, record slog.Record) error {
	clean := slog.NewRecord(record.Time, record.Level, h.config.Redact(record.Message), record.PC)
	record.Attrs(func(a slog.Attr) bool {
		clean.AddAttrs(h.redact(a))
		return true
	})
	return h.Handler.Handle(ctx, clean)
}

func (h redactingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	clean := make([]slog.Attr, len(attrs))
	for i, a := range attrs {
		clean[i] = h.redact(a)
	}
	return redactingHandler{h.Handler.WithAttrs(clean), h.config}
}

func (h redactingHandler) WithGroup(name string) slog.Handler {
	return redactingHandler{h.Handler.WithGroup(name), h.config}
}

func (h redactingHandler) redact(a slog.Attr) slog.Attr {
	value := a.Value.Resolve()
	text := value.String()
	if b, ok := value.Any().([]byte); ok {
		text = string(b)
	}
	if clean := h.config.Redact(text); clean != text {
		return slog.String(a.Key, clean)
	}
	return a
}
