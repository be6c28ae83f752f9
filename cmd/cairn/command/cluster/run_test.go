package cluster

import (
	"context"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/contexts"
)

// TestMain keeps the developer's own current context away from the tests.
func TestMain(m *testing.M) {
	os.Setenv("CAIRN_CONTEXT", contexts.None)
	os.Exit(m.Run())
}

func run(args []string, in io.Reader, out, errs io.Writer) int {
	return cli.Execute(context.Background(), cli.NewRoot(cli.Section{Commands: []*cobra.Command{Command(), KubernetesCommand()}}), args, in, out, errs)
}

// result is what a command did.
type result struct {
	code      int
	out, errs string
}

func cairn(in string, args ...string) result {
	var out, errs strings.Builder
	code := run(args, strings.NewReader(in), &out, &errs)
	return result{code, out.String(), errs.String()}
}
