package backup

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"cairn/cmd/cairn/cli"
)

func TestBucketWithPrivateCA(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	t.Setenv("AWS_ACCESS_KEY_ID", "a")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "b")
	c := listCommand()
	c.SetArgs([]string{server.URL + "/backups"})
	if err := c.Execute(); err == nil || !strings.Contains(err.Error(), "SSL_CERT_FILE") || cli.Advice(err) != "" {
		t.Errorf("got %v, want only the advice to set SSL_CERT_FILE", err)
	}
}
