// Package demo is `cairn demo`: three real nodes on loopback, sensors that write to them, and a count
// of what is read back. Its goroutines and processes end with the command.
package demo

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/platform/service"

	"github.com/spf13/cobra"
)

const (
	// startTimeout allows for a slow SD card.
	startTimeout   = 2 * time.Minute
	reportInterval = time.Second
	usage          = "Type `kill 1` to kill node 1, `start 1` to start it again, or `quit`. Nodes 2 and 3 work alike."
)

// Command returns `cairn demo`.
func Command() *cobra.Command {
	return &cobra.Command{
		Use: "demo", Short: "Run three nodes with simulated sensors, and kill one to see that nothing is lost", Args: cobra.NoArgs,
		Long: "Run three nodes on free loopback ports, with their data in a temporary directory.\n" + usage + "\n\n" +
			"At the end, the demo reads all records again, stops the nodes and deletes their data. The exit code\n" +
			"is 1 if an acknowledged record is missing or repeated.",
		Example: "  cairn demo",
		RunE:    run,
	}
}

func run(c *cobra.Command, _ []string) (err error) {
	ctx, stop := context.WithCancel(c.Context())
	defer stop()
	afterStop, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	release := service.OnStopSignals(func(os.Signal) { stop() }, abort)
	defer release()
	signal.Ignore(syscall.SIGPIPE) // a closed output must not prevent the clean-up
	out := cli.NewPrinter(c)
	dir, err := os.MkdirTemp("", "cairn-demo-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(explainCancel(err), os.RemoveAll(dir)) }()
	nodes, err := newCluster(dir)
	if err != nil {
		return err
	}
	defer nodes.kill()
	out.Line("Starting three nodes in " + dir + " …")
	if err := nodes.start(ctx); err != nil {
		return err
	}
	s, err := startSensors(ctx, nodes.addresses(kafkaPort))
	if err != nil {
		return err
	}
	defer s.stop()
	introduce(out, nodes)
	if err := interact(ctx, c.InOrStdin(), out, nodes, s); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return conclude(afterStop, out, nodes, s)
	}
	return conclude(ctx, out, nodes, s)
}

func explainCancel(err error) error {
	if errors.Is(err, context.Canceled) {
		return errors.New("the demo was interrupted")
	}
	return err
}

func introduce(out cli.Printer, nodes cluster) {
	for _, n := range nodes {
		out.Line(fmt.Sprintf("  Node %d: process %d, console http://%s/ui/", n.id, n.process.Pid, n.addresses[httpPort]))
	}
	out.Line(fmt.Sprintf("\nThree sensors write to the topic %s. To watch it from another terminal:\n  cairn consume %[1]s --address http://%s\n",
		topic, strings.Join(nodes.addresses(httpPort), ",http://")))
	out.Line(usage + "\n")
}

// interact runs the user's commands, and reports the counts. The end of the input does not end it.
func interact(ctx context.Context, in io.Reader, out cli.Printer, nodes cluster, s *sensors) error {
	lines := make(chan string)
	go func() {
		for scanner := bufio.NewScanner(in); scanner.Scan(); {
			select {
			case lines <- strings.ToLower(strings.TrimSpace(scanner.Text())):
			case <-ctx.Done():
				return
			}
		}
	}()
	ticker := time.NewTicker(reportInterval)
	defer ticker.Stop()
	for replace := false; ; {
		if err := report(out, nodes, s.counts(), replace); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
			replace = out.Terminal
		case line := <-lines:
			if line == "quit" || line == "q" || line == "exit" {
				return nil
			}
			out.Line(nodes.execute(line))
			replace = false
		}
	}
}

// report prints the counts. With replace, it overwrites the line above what the user is typing.
func report(out cli.Printer, nodes cluster, n counts, replace bool) error {
	up := nodes.running()
	if out.JSON {
		return out.Object(map[string]any{"http": nodes.addresses(httpPort), "running": up, "counts": n})
	}
	text, layout := fmt.Sprintf("%d of 3 nodes up: %s", up, n), "%s\n"
	if up < 2 {
		text += "; writes wait"
	}
	if replace {
		layout = "\x1b7\x1b[A\r\x1b[K%s\x1b8" // save the cursor, go up, erase, restore
	}
	_, err := fmt.Fprintf(out.W, layout, text)
	return err
}

func conclude(ctx context.Context, out cli.Printer, nodes cluster, s *sensors) error {
	out.Line("\nReading all records again from the start …")
	s.stop()
	if nodes.running() < 2 {
		if err := nodes.start(ctx); err != nil {
			return err
		}
	}
	n, err := s.verify(ctx)
	if err != nil {
		return fmt.Errorf("read the records again: %w", err)
	}
	if n.Lost+n.Repeated > 0 {
		return fmt.Errorf("%s, %d repeated", n, n.Repeated)
	}
	return out.Result(n.String()+". Stopping the nodes, and deleting their data.", map[string]any{"counts": n, "verified": true})
}
