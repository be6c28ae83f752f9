package main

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

	"cairn/engine/node"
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

// mockDrain serves the responses in turn on the local node's socket. It counts the probes of that socket.
func mockDrain(t *testing.T, responses ...drainResponse) *atomic.Int32 {
	data := t.TempDir()
	t.Setenv("CAIRN_DATA", data)
	listener, err := unixsocket.Listen(unixsocket.Paths(data)[0])
	if err != nil {
		t.Fatal(err)
	}
	var probes, requests atomic.Int32
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == node.Local {
			probes.Add(1)
			_, _ = io.WriteString(w, "{}")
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
	return &probes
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
	if got := preStop(t); got.code != exitOK || !strings.Contains(got.out, "Node 4 has left") {
		t.Errorf("exit code %d\n%s%s", got.code, got.out, got.errs)
	}
}

func TestPreStopEndsWhenTheNodeRefuses(t *testing.T) {
	mockDrain(t, drainResponse{http.StatusConflict, `{"error":"only 2 nodes would remain"}`}, drainLeft)
	if got := preStop(t); got.code != exitFailed || !strings.Contains(got.errs, "only 2 nodes would remain") {
		t.Errorf("exit code %d\n%s%s", got.code, got.out, got.errs)
	}
}

// A later probe that times out would send the next request to the TCP port, which may need a login.
func TestDrainProbesTheSocketOnce(t *testing.T) {
	probes := mockDrain(t, drainWaiting, drainLeft)
	if got := cairn("", "cluster", "drain"); got.code != exitOK || probes.Load() != 1 {
		t.Errorf("exit code %d after %d probes\n%s%s", got.code, probes.Load(), got.out, got.errs)
	}
}
