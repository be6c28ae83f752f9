package connect_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"cairn/engine/internal/hold"
	"cairn/engine/internal/services/connect"
	"cairn/engine/internal/services/connect/connecttest"
	"cairn/engine/internal/services/connect/task"
	"cairn/platform/unixsocket"
)

// socketPath returns a path that is short enough for a Unix socket.
func socketPath(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "connect")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return filepath.Join(dir, "socket")
}

// post sends a request to the Unix socket of node 1.
func (r *rig) post(path, contentType string, body []byte) []byte {
	r.t.Helper()
	client := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, _ string) (net.Conn, error) { return unixsocket.Dial(ctx, r.socket) },
	}}
	response, err := client.Post("http://localhost"+path, contentType, bytes.NewReader(body))
	r.ok(err)
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		r.t.Fatalf("%s: %s %s (%v)", path, response.Status, data, err)
	}
	return data
}

func TestBackupHasDefinitionsButNoState(t *testing.T) {
	from, ctx := newRig(t, 1, map[int]map[string]map[string]string{1: {"file": table("machine", "")}}), t.Context()
	from.next()
	from.Create("a", "once", map[string]string{"password": password})
	from.ok(from.next().put("producer", "id-4711"))
	from.Create("taken", "every", nil)
	backup := from.post("/backup", "application/json", []byte("{}"))

	to := startRig(t, 1, nil)
	_, err := to.Runtime(1).Create(ctx, "taken", map[string]string{task.TypeSetting: "once"}, connect.Stopped)
	to.ok(err)
	to.contains(string(to.post("/restore", "application/octet-stream", backup)), "connector taken was not restored", "resume NAME`: a")
	list, err := to.Runtime(1).List(ctx)
	if err != nil || len(list) != 2 || list[0].Target != connect.Paused || list[1].Type != "once" {
		t.Fatalf("the restored cluster has %+v (%v)", list, err)
	}
	to.contains(to.request(1, "/doctor"), "connector a: it was restored from a backup")
	connecttest.Eventually(t, "the paused connector has its hold", func() bool { return len(to.znodes(1, hold.SelectorPath("a"))) > 0 })
	to.ok(to.Runtime(1).SetTarget(ctx, "a", connect.Running))
	if run := to.next(); run.Config.String("password") != password || len(run.State.Keys()) > 0 {
		t.Fatalf("the restored task has the keys %q, or lacks its secret", run.State.Keys())
	}
}
