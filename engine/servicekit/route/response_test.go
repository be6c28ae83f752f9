package route

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

// A backup reports its failure in its last bytes.
func TestAFailedDownloadDeliversWhatWasWritten(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		out := newResponse(w)
		_, _ = io.WriteString(&Download{out}, "the cause")
		out.fail(Invalid("failed"))
	}))
	defer server.Close()
	response, err := server.Client().Get(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if string(body) != "the cause" || !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("got %q and %v, want the written bytes and an aborted response", body, err)
	}
}
