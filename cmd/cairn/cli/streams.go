package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"cairn/platform/terminal"
)

// No command takes "-" for the name of a file. It is a standard stream, or else a usage error.

// pathFlags lists the flags that name a file or a directory and cannot stream, besides those whose
// names end in -file or -dir.
var pathFlags = []string{"ca", "centre-ca", "cert", "config", "data", "dir", "from-zookeeper", "identity", "journal", "kafka-config", "root", "save-ca", "server-properties", "to-zookeeper", "zoo-cfg", "zookeeper-logs"}

// pathCommands lists the commands whose arguments name files or directories and cannot stream.
var pathCommands = []string{"backup keygen", "cluster encryption new-key", "cluster update", "data move", "data take", "dump", "fleet update", "machine settings"}

// RefuseDash returns a usage error if "-" stands for a path that cannot be a standard stream.
func RefuseDash(c *cobra.Command, args []string) (err error) {
	const reason = "needs a path, and does not accept - for standard input or output; write ./- for a file of that name"
	if name := strings.TrimPrefix(c.CommandPath(), "cairn "); slices.Contains(pathCommands, name) && slices.Contains(args, "-") {
		return Usage("%s %s", name, reason)
	}
	c.Flags().VisitAll(func(f *pflag.Flag) {
		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		isPath := slices.Contains(pathFlags, f.Name) || strings.HasSuffix(f.Name, "-file") || strings.HasSuffix(f.Name, "-dir")
		if isPath && slices.Contains(values, "-") {
			err = Usage("--%s %s", f.Name, reason)
		}
	})
	return err
}

// IsStdout reports whether the name of an output file stands for standard output.
func IsStdout(name string) bool { return name == "-" || name == "/dev/stdout" }

// OutputName returns the name of an output file for messages.
func OutputName(name string) string {
	if IsStdout(name) {
		return "standard output"
	}
	return name
}

// TakeStdout returns standard output for a backup, and sends the command's messages to standard
// error from then on.
func TakeStdout(c *cobra.Command) (io.Writer, error) {
	out := c.OutOrStdout()
	if file, ok := out.(*os.File); ok && terminal.Is(file) {
		return nil, Usage("standard output is a terminal: redirect it to a file or a pipe")
	}
	c.SetOut(c.ErrOrStderr())
	return out, nil
}

// StdinAsFile returns a path at which a backup on standard input can be opened repeatedly, until
// release is called.
func StdinAsFile(c *cobra.Command) (path string, release func(), err error) {
	if runtime.GOOS != "linux" {
		return "", nil, Usage("reading a backup from standard input needs Linux: save it, and name the file")
	}
	if terminal.Is(c.InOrStdin()) {
		return "", nil, Usage("standard input is a terminal: redirect it from a file or a pipe")
	}
	file, _, err := Spool(c.InOrStdin())
	if errors.Is(err, errSpoolFull) {
		return "", nil, errSpoolFull // without the advice for produce
	} else if err != nil {
		return "", nil, err
	}
	return fmt.Sprint("/proc/self/fd/", file.Fd()), func() { _ = file.Close() }, nil // the file is temporary
}
