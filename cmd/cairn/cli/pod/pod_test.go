package pod

import (
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

func TestScaledDown(t *testing.T) {
	var overloaded atomic.Bool
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		set := strings.TrimSuffix(strings.TrimPrefix(r.URL.Path, "/apis/apps/v1/namespaces/shop/statefulsets/"), "/scale")
		switch {
		case r.Header.Get("Authorization") != "Bearer abc" || set == "forbidden":
			w.WriteHeader(http.StatusForbidden)
		case set == "busy" && !overloaded.Swap(true):
			w.WriteHeader(http.StatusTooManyRequests)
		case set == "my-cairn" || set == "busy":
			_, _ = io.WriteString(w, `{"spec":{"replicas":3},"status":{"replicas":5}}`)
		case set == "stopped":
			_, _ = io.WriteString(w, `{"spec":{},"status":{"replicas":3}}`)
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer server.Close()
	dir := t.TempDir()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for name, content := range map[string][]byte{"ca.crt": ca, "namespace": []byte("shop"), "token": []byte("abc\n")} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct {
		pod  string
		want bool
		err  string
	}{
		{pod: "my-cairn-2"},
		{pod: "my-cairn-3", want: true},
		{pod: "my-cairn-10", want: true},
		{pod: "busy-4", want: true},
		{pod: "stopped-0"},
		{pod: "deleted-4"},
		{pod: "forbidden-4", err: "403 Forbidden"},
		{pod: "my-cairn", err: "not the name of a StatefulSet's pod"},
		{pod: "7", err: "not the name of a StatefulSet's pod"},
	} {
		got, err := ScaledDown(t.Context(), server.Listener.Addr().String(), dir, test.pod)
		if got != test.want || (err != nil) != (test.err != "") || err != nil && !strings.Contains(err.Error(), test.err) {
			t.Errorf("%s: got %t, %v; want %t, %q", test.pod, got, err, test.want, test.err)
		}
	}
}
