package cluster

import (
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/platform/unixsocket"
)

// drainResponse is a mock node's response to a drain request. Status 0 closes the connection.
type drainResponse struct {
	status int
	body   string
}

var (
	drainWaiting = drainResponse{http.StatusOK, `{"node":4,"waiting":"1 replica to move to other nodes"}`}
	drainLeft    = drainResponse{http.StatusOK, `{"node":4,"left":true}`}
)

// mockDrain serves the responses in turn on the local node's socket. The node is too busy to respond
// to the probe of that socket.
func mockDrain(t *testing.T, responses ...drainResponse) {
	data := t.TempDir()
	t.Setenv("CAIRN_DATA", data)
	listener, err := unixsocket.Listen(unixsocket.Paths(data)[0])
	if err != nil {
		t.Fatal(err)
	}
	var requests atomic.Int32
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == api.LocalPath {
			<-r.Context().Done()
			return
		}
		response := drainResponse{http.StatusConflict, "one request too many"}
		if i := int(requests.Add(1)) - 1; i < len(responses) {
			response = responses[i]
		}
		if response.status == 0 {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(response.status)
		_, _ = io.WriteString(w, response.body)
	})}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
}

// preStop runs the hook for the fourth pod of a StatefulSet that has been scaled to three.
func preStop(t *testing.T) result {
	api := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"spec":{"replicas":3}}`)
	}))
	defer api.Close()
	host, port, _ := net.SplitHostPort(api.Listener.Addr().String())
	t.Setenv("KUBERNETES_SERVICE_HOST", host)
	t.Setenv("KUBERNETES_SERVICE_PORT", port)
	account := t.TempDir()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: api.Certificate().Raw})
	for name, content := range map[string][]byte{"ca.crt": ca, "namespace": []byte("shop"), "token": []byte("abc")} {
		if err := os.WriteFile(filepath.Join(account, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return cairn("", "kubernetes", "pre-stop", "cairn-3", "--service-account-dir", account)
}

func TestPreStopRetriesUntilTheNodeHasLeft(t *testing.T) {
	mockDrain(t, drainWaiting, drainResponse{http.StatusServiceUnavailable, "busy"}, drainResponse{}, drainLeft)
	if got := preStop(t); got.code != cli.ExitOK || !strings.Contains(got.out, "Node 4 has left") {
		t.Errorf("exit code %d\n%s%s", got.code, got.out, got.errs)
	}
}

func TestPreStopEndsWhenTheNodeRefuses(t *testing.T) {
	for _, status := range []int{http.StatusConflict, http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound} {
		mockDrain(t, drainResponse{status, `{"error":"the reason"}`}, drainLeft)
		if got := preStop(t); got.code != cli.ExitFailed || !strings.Contains(got.errs, "the reason") {
			t.Errorf("status %d: exit code %d\n%s%s", status, got.code, got.out, got.errs)
		}
	}
}

func TestPreStopReportsARepeatedFailureOnce(t *testing.T) {
	busy := drainResponse{http.StatusTooManyRequests, "busy"}
	mockDrain(t, busy, busy, drainLeft)
	if got := preStop(t); got.code != cli.ExitOK || strings.Count(got.errs, "busy") != 1 {
		t.Errorf("exit code %d\n%s%s", got.code, got.out, got.errs)
	}
}

// The default TCP port may belong to another node.
func TestDrainUsesOnlyTheSocketOfTheSelectedNode(t *testing.T) {
	data := t.TempDir()
	t.Setenv("CAIRN_DATA", data)
	at, err := drainTarget(clusterDrain())
	if want := filepath.Join(data, "cairn.sock"); err != nil || at.At != want {
		t.Fatalf("got %+v and error %v, want the socket %s", at, err, want)
	}
	for _, args := range [][]string{{"cluster", "drain"}, {"cluster", "drain", "--cancel"}} {
		if got := cairn("", args...); got.code != cli.ExitUnready || !strings.Contains(got.errs, data) {
			t.Errorf("%v: exit code %d\n%s%s", args, got.code, got.out, got.errs)
		}
	}
}

func TestCommandsUseTheSelectedNodeWhenItIsBusy(t *testing.T) {
	mockDrain(t)
	if got, _ := cli.LocalNode(t.Context()); filepath.Dir(string(got)) != os.Getenv("CAIRN_DATA") {
		t.Errorf("selected the socket %q", got)
	}
}
