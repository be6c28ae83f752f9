package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"cairn/cmd/cairn/cli/contexts"
	"cairn/engine/api"
	"cairn/platform/unixsocket"
)

func TestAContextOfHostsHasAllTheirHTTPAddresses(t *testing.T) {
	for stored, want := range map[[2]string]string{
		{"a:9600", "a:9092,b:9092"}: "a:9600,b:9600", {"b:9600", "a:9092,b:9092"}: "b:9600",
		{"a:9700", "a:9092,b:9092"}: "a:9700", {"a:9600", "a:9092,b:9093"}: "a:9600", {"", "a:9092"}: "",
	} {
		if got := strings.Join(HTTPNodes(contexts.Context{"http": stored[0], "bootstrap": stored[1]}), ","); got != want {
			t.Errorf("%v gives %s", stored, got)
		}
	}
}

func TestTheOwnerFindsOnlyTheSocketOfTheWantedNode(t *testing.T) {
	data := filepath.Join(t.TempDir(), "my data")
	os.Mkdir(data, 0o700)
	l, err := unixsocket.Listen(unixsocket.Paths(data)[0])
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var login atomic.Bool
	login.Store(true)
	go http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"login":%t,`, login.Load())
		io.WriteString(w, `"node":1,"nodes":[{"id":1,"summary":{"kafka":"127.0.0.1:1"}}]}`)
	}))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(api.DataHeader, url.PathEscape(data))
	}))
	defer server.Close()
	for address, found := range map[string]bool{"127.0.0.1:1": true, "127.0.0.1:2": false} {
		if got := ownSocket(t.Context(), server.Listener.Addr().String(), givenAddress{flag: "bootstrap", text: address}); (got != "") != found {
			t.Errorf("%s gives %q", address, got)
		}
	}
	login.Store(false)
	if got := ownSocket(t.Context(), server.Listener.Addr().String(), givenAddress{flag: "bootstrap", text: "127.0.0.1:1"}); got != "" {
		t.Errorf("a node that requires no login gives %q", got)
	}
}
