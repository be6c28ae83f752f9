package connect_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/node"
	"cairn/engine/node/connecttest"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect"
	"cairn/engine/services/connect/task"
	"cairn/engine/storage/hold"
	"cairn/platform/unixsocket"
)

const password = `s3cret "of" the/test`

// run is one call of a probe's Run. The test acts for the task through its Env.
type run struct {
	*task.Env
	ctx context.Context
	// end makes Run return the function's result.
	end chan func() error
}

// rig is a cluster with three types, "once", "every" and "machine", whose tasks the test controls.
type rig struct {
	*connecttest.Cluster
	t      *testing.T
	runs   chan *run
	socket string // of node 1
	// files has each node's cairn.toml at its next start.
	files map[int]map[string]map[string]string
}

func newRig(t *testing.T, nodes int, files map[int]map[string]map[string]string) *rig {
	t.Helper()
	if nodes > 1 && testing.Short() {
		t.Skip("too slow for -short")
	}
	t.Parallel()
	return startRig(t, nodes, files)
}

func startRig(t *testing.T, nodes int, files map[int]map[string]map[string]string) *rig {
	t.Helper()
	r := &rig{t: t, runs: make(chan *run, 1000), files: files, socket: socketPath(t)}
	once := r.probe("once", task.Once)
	once.Holds = func(settings.Config) hold.Selector { return hold.Selector{Topics: []string{"held"}} }
	r.Cluster = connecttest.Start(t, connecttest.Options{
		Nodes: nodes, Types: []*task.Type{once, r.probe("every", task.EveryNode), r.probe("machine", task.Machine)},
		Configure: func(id int, cfg *node.Config, deps *node.Deps) {
			if cfg.Connectors = r.files[id]; id == 1 {
				deps.Socket = func() (net.Listener, error) { return unixsocket.Listen(r.socket) }
			}
		},
	})
	return r
}

func (r *rig) probe(name string, placement task.Placement) *task.Type {
	return &task.Type{
		Name: name, Direction: task.Sink, Placement: placement,
		Settings: []settings.Setting{{Name: "url", Destination: true}, {Name: "password", Secret: true}, {Name: "note"}, {Name: "path", FileOnly: true}},
		Test: func(_ context.Context, env *task.Env) []task.Check {
			return []task.Check{{Name: "log in", Err: fmt.Errorf("%q was refused", env.Config.String("password")), Note: fmt.Sprint("node ", env.NodeID)}}
		},
		Run: func(ctx context.Context, env *task.Env) error {
			this := &run{env, ctx, make(chan func() error, 1)}
			r.runs <- this
			select {
			case end := <-this.end:
				return end()
			case <-ctx.Done():
				return nil
			}
		},
		Offsets: func(_ settings.Config, s task.State) (list []task.Offset, _ error) {
			for _, key := range s.Keys() {
				list = append(list, task.Offset{Partition: fmt.Appendf(nil, `{"key":%q}`, key), Offset: s.Get(key)})
			}
			return list, nil
		},
		AlterOffsets: func(ctx context.Context, env *task.Env, offsets []task.Offset) error {
			put := map[string][]byte{}
			for _, o := range offsets {
				var partition struct{ Key string }
				if json.Unmarshal(o.Partition, &partition) != nil || partition.Key == "" {
					return settings.Invalid("partition", "no key")
				}
				put[partition.Key] = o.Offset
			}
			return env.State.Commit(ctx, task.Change{Put: put})
		},
	}
}

// next returns the next run that starts.
func (r *rig) next() *run {
	r.t.Helper()
	select {
	case next := <-r.runs:
		return next
	case <-time.After(connecttest.Timeout):
		r.t.Fatalf("no task has started; the log is:\n%s", r.Log())
		return nil
	}
}

func (r *rig) awaitEnd(of *run) {
	r.t.Helper()
	connecttest.Eventually(r.t, "the task has stopped", func() bool { return of.ctx.Err() != nil })
}

func (r *run) put(key, value string) error {
	ctx, cancel := context.WithTimeout(context.Background(), connecttest.Timeout)
	defer cancel()
	return r.State.Commit(ctx, task.Change{Put: map[string][]byte{key: []byte(value)}})
}

func (r *rig) ok(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) is(err, want error) {
	r.t.Helper()
	if !errors.Is(err, want) {
		r.t.Fatalf("got the error %v, want %v", err, want)
	}
}

func (r *rig) contains(text string, parts ...string) {
	r.t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			r.t.Fatalf("%q is missing in:\n%s", part, text)
		}
	}
}

// request returns the body of a response of a node's HTTP port.
func (r *rig) request(id int, path string) string {
	r.t.Helper()
	response, err := http.Get("http://" + r.Address(id, "http") + path)
	r.ok(err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	r.ok(err)
	return string(body)
}

// znodes returns the data of the znodes at and below a path.
func (r *rig) znodes(id int, root string) map[string]string {
	r.t.Helper()
	found := map[string]string{}
	r.ok(r.Node(id).Components(r.t).Ensemble.View(func(t *znode.Tree, _ *ensemble.Watches) {
		t.Walk(root, func(p string, data []byte, stat jute.Stat) bool {
			found[p] = fmt.Sprintf("%d %s", stat.Mzxid, data)
			return true
		})
	}))
	return found
}

func running(n int) func(connect.Status) bool {
	return func(s connect.Status) bool { return len(s.Tasks) == n && connecttest.In(connect.Running)(s) }
}

func settingsOf(err error) (names []string) {
	for _, e := range settings.SettingErrors(err) {
		names = append(names, e.Setting)
	}
	return names
}
