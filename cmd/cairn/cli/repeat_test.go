package cli

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/go-zookeeper/zk"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestRepeatablePrintsOnlyTheLastRun(t *testing.T) {
	for name, c := range map[string]struct {
		first error
		want  string
	}{
		"an election":     {kerr.NotController, "second\n"},
		"another failure": {kerr.InvalidConfig, "first\n"},
		"no node":         {Unreachable("Kafka", "here", "--bootstrap", io.EOF), "first\n"},
	} {
		synctest.Test(t, func(t *testing.T) {
			lines, results := []string{"first", "second"}, []error{c.first, nil}
			root, out := &cobra.Command{SilenceErrors: true, SilenceUsage: true}, new(strings.Builder)
			root.AddCommand(Repeatable(&cobra.Command{Use: "run", RunE: func(c *cobra.Command, _ []string) error {
				NewPrinter(c).Line(lines[0])
				err := results[0]
				lines, results = lines[1:], results[1:]
				return err
			}}))
			root.SetOut(out)
			root.SetArgs([]string{"run"})
			if err := root.ExecuteContext(t.Context()); out.String() != c.want || (err == nil) != (len(results) == 0) {
				t.Errorf("%s: printed %q, error %v", name, out, err)
			}
		})
	}
}

// The first attempt of a write loses its connection. In between, the znode's version changes as given.
func TestZnodeWriteIsNeverAppliedTwice(t *testing.T) {
	for name, c := range map[string]struct {
		lost      error
		own       int32 // the first attempt's effect
		foreign   int32 // another client's
		readErr   error
		wantSends int
		fails     bool
	}{
		"the request is lost":      {lost: zk.ErrConnectionClosed, wantSends: 2},
		"the response is lost":     {lost: zk.ErrConnectionClosed, own: 1, wantSends: 1},
		"another client writes":    {lost: zk.ErrSessionExpired, foreign: 5, wantSends: 1, fails: true},
		"the znode is unreadable":  {lost: zk.ErrConnectionClosed, readErr: zk.ErrNoAuth, wantSends: 1, fails: true},
		"the request was not sent": {lost: zk.ErrNoServer, readErr: zk.ErrNoAuth, wantSends: 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			version, sends := int32(0), 0
			err := zkWrite{
				read: func(bool) (*zk.Stat, error) { return &zk.Stat{Version: version}, c.readErr },
				send: func() error {
					if sends++; sends > 1 {
						return nil
					}
					version += c.own + c.foreign
					return c.lost
				},
				applied: func(before, now *zk.Stat) bool { return now.Version == before.Version+1 },
			}.run(t.Context())
			if sends != c.wantSends || errors.Is(err, c.lost) != c.fails || (err != nil) != c.fails {
				t.Errorf("%s: %v after %d attempts", name, err, sends)
			}
		})
	}
}
