package fleetsim

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"testing/synctest"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/clitest"
	"cairn/cmd/cairn/command/backup"
	clustercmd "cairn/cmd/cairn/command/cluster"
	"cairn/cmd/cairn/command/connect"
	"cairn/cmd/cairn/command/fleet"
	"cairn/cmd/cairn/command/health"
	"cairn/cmd/cairn/command/notify"
	"cairn/cmd/cairn/command/records"
	"cairn/cmd/cairn/command/schema"
	"cairn/cmd/cairn/command/security"
	"cairn/cmd/cairn/command/site"
	"cairn/cmd/cairn/command/topic"
	"cairn/engine/services"
)

// terminal runs command lines at a location, against one node.
type terminal struct {
	*location
	target   *machine
	login    map[string]string // flags
	fleetDir string
	// showsNotes adds standard error to the output of a command that succeeds.
	showsNotes bool
}

func rootCommand() *cobra.Command {
	return cli.NewRoot(cli.Section{Title: "Commands", Commands: []*cobra.Command{
		backup.Command(), backup.RestoreCommand(), clustercmd.Command(), connect.Command(), fleet.Command(), health.AcknowledgeCommand(),
		notify.Command(), records.ProduceCommand(schema.Codec{}), records.ConsumeCommand(schema.Codec{}, backup.Reader{}, services.CompileJQ),
		security.Command(), security.UserCommand(), security.ACLCommand(), site.ApplyCommand(), site.DiffCommand(), site.ExportCommand(),
		topic.Command(), getCommand(),
	}})
}

// getCommand prints the response of an HTTP route, whatever its status.
func getCommand() *cobra.Command {
	c := &cobra.Command{Use: "http-get PATH", Args: cobra.ExactArgs(1), RunE: func(c *cobra.Command, args []string) error {
		at, err := cli.HTTPClientOf(c)
		if err != nil {
			return err
		}
		response, err := at.Do(c.Context(), http.MethodGet, args[0], nil, nil)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		_, err = io.Copy(c.OutOrStdout(), response.Body)
		return err
	}}
	cli.AddHTTP(c)
	return c
}

// execute returns a command's standard output. The error of a failed command has all its output.
func (t terminal) execute(ctx context.Context, args []string) (string, error) {
	root := rootCommand()
	command, _, err := root.Find(args)
	if err != nil {
		return "", err
	}
	flags := map[string]string{"bootstrap": t.target.config.Kafka.Listen, "http": t.target.config.HTTP, "dir": t.fleetDir}
	maps.Copy(flags, t.login)
	for c := command; c != nil; c = c.Parent() {
		for name, value := range flags {
			if f := c.Flag(name); f != nil && value != "" {
				f.Changed = f.Value.Set(value) == nil
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel() // closes the command's connections, like the end of its process
	var out, errs clitest.Output
	if code := cli.Execute(cli.WithDialer(ctx, sockets{t.location, ctx}.dial), root, args, strings.NewReader(""), &out, &errs); code != 0 {
		return out.String(), fmt.Errorf("cairn %s: exit status %d\n%s%s", strings.Join(args, " "), code, &out, &errs)
	}
	if t.showsNotes {
		return out.String() + errs.String(), nil
	}
	return out.String(), nil
}

// background starts a command. The caller must call wait or interrupt.
func (t terminal) background(args ...string) (wait func() (string, error), interrupt func()) {
	ctx, cancel := context.WithCancel(t.w.Context())
	var out string
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		out, err = t.execute(ctx, args)
	}()
	wait = func() (string, error) {
		<-done
		cancel()
		synctest.Wait() // the next command must not find this one's connections in the HTTP client's pool
		return out, err
	}
	return wait, func() { cancel(); wait() }
}

func (t terminal) try(args ...string) (string, error) {
	wait, _ := t.background(args...)
	return wait()
}

// run runs a command that must succeed.
func (t terminal) run(args ...string) string {
	t.w.Helper()
	out, err := t.try(args...)
	t.w.must(err)
	return out
}

// asRoot runs a command of the HTTP API through the node's local socket.
func (m *machine) asRoot(args ...string) string {
	m.w.Helper()
	return terminal{location: m.location, target: m}.run(append(args, "--http", m.socket())...)
}

// fails runs a command that must fail with the texts.
func (t terminal) fails(args []string, texts ...string) {
	t.w.Helper()
	out, err := t.try(args...)
	t.w.must(expect(err != nil, "%v has succeeded: %s", args, out), contains(fmt.Sprint(err), texts...))
}

func (t terminal) get(path string) string {
	t.w.Helper()
	return t.run("http-get", path)
}

// consume returns the values in a topic.
func (t terminal) consume(topic string) ([]string, error) {
	out, err := t.try("consume", topic, "--from", "start", "--to-end")
	return strings.Fields(out), err
}
