//go:build backups

package backups

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"cairn/test/harness"
	"cairn/test/tutorial"
)

// The tutorial starts its own nodes. The suite's namespaces keep their ports free, and end the nodes
// after a failure.
func TestTheSitesTutorial(t *testing.T) {
	chat := harness.NewInbox(t)
	reader := tutorial.Reader{
		Placeholders: []string{
			"https://chat.example.com/hooks/TOKEN", chat.URL,
			"https://s3.example.com/backups", strings.TrimSuffix(startBucket(t).url, "/shop7"),
			"YOUR-KEY-ID", "owner", "YOUR-SECRET-KEY", secretKey,
		},
		Shell: harness.Shell(t),
	}
	harness.Must(t, reader.Follow(t.Context(), "../../../docs/start/tutorial-sites.md"))
	var got []string
	for _, e := range chat.Events() {
		if strings.HasPrefix(e.Code, "fleet-") && e.Code != "fleet-site-bad" { // the repair of the uplinks may be quicker than that message
			got = append(got, fmt.Sprint(e.State, " ", e.Code, " ", e.Subject))
		}
	}
	if want := []string{"opened fleet-site-silent site/shop2", "resolved fleet-site-silent site/shop2"}; !slices.Equal(got, want) {
		t.Errorf("the owner has received %q, want %q", got, want)
	}
}
