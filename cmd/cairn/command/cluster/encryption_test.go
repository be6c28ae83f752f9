package cluster

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
)

func TestEvictionIsIncompleteUntilAllKeysAreDeleted(t *testing.T) {
	for response, want := range map[string]string{
		`{"nodes":[{"node":1}],"revocations":[{"node":3,"pending":[2,4]}]}`: "have not deleted their unlock keys: 2 4",
		`{"nodes":[{"node":1},{"node":3}]}`:                                 "may be incomplete",
		`{"nodes":[{"node":1}]}`:                                            "<nil>",
	} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			io.WriteString(w, response)
		}))
		c := &cobra.Command{SilenceErrors: true, SilenceUsage: true, RunE: func(c *cobra.Command, _ []string) error { return awaitRevocation(c, 3, 0) }}
		cli.AddHTTP(c)
		c.SetArgs([]string{"--http", node.Listener.Addr().String()})
		if err := c.ExecuteContext(t.Context()); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v", response, err)
		}
		node.Close()
	}
}
