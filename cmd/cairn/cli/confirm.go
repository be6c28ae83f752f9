package cli

import (
	"context"
	"fmt"
	"sync"

	"github.com/spf13/cobra"

	"cairn/platform/plaintext"
)

// target is where a command has connected, for its messages.
type target struct {
	// These are set before the command runs.
	context string // name of the context that has supplied the address, or ""
	advice  string // what to say if the address is unreachable
	data    string // the value of --data

	mu      sync.Mutex // protects the fields below
	address string     // "" for the socket of this machine's node
	node    string     // the HTTP address that selectNode has chosen
}

type targetKey struct{}

func withTarget(ctx context.Context) context.Context {
	return context.WithValue(ctx, targetKey{}, new(target))
}

func targetOf(ctx context.Context) *target {
	if ctx != nil {
		if t, ok := ctx.Value(targetKey{}).(*target); ok {
			return t
		}
	}
	return new(target)
}

// ConnectsTo records the address that Changed and AlreadyExists report. Only a command that connects
// without this package needs to call it.
func ConnectsTo(c *cobra.Command, address string) {
	t := targetOf(c.Context())
	t.mu.Lock()
	defer t.mu.Unlock()
	t.address = address
}

func (t *target) selected() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.node
}

func (t *target) use(node string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.node, t.address = node, node
}

// String completes a sentence such as "Deleted topic t".
func (t *target) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.address == "":
		return "on this machine's cluster"
	case t.context != "":
		return "at " + t.address + " (context " + t.context + ")"
	}
	return "at " + t.address
}

// Changed says on standard error what a command has changed, and in which cluster. It is for
// commands whose standard output is empty, and says nothing with --json. The text is a sentence
// without its full stop.
func Changed(c *cobra.Command, format string, args ...any) {
	printNotice(c, fmt.Sprintf("%s %s.", fmt.Sprintf(format, args...), targetOf(c.Context())))
}

// AddIfNotExists adds --if-not-exists to a command that creates the things that the noun names.
func AddIfNotExists(c *cobra.Command, noun string) *bool {
	return c.Flags().Bool("if-not-exists", false, "succeed if the "+noun+" already exists, and leave it as it is")
}

// AlreadyExists reports that --if-not-exists has applied. With --json, it prints the name under the
// given key.
func AlreadyExists(c *cobra.Command, noun, key, name string) error {
	printNotice(c, fmt.Sprintf("The %s %s already exists %s, and was left as it is.", noun, name, targetOf(c.Context())))
	return NewPrinter(c).Result("", map[string]any{key: name, "created": false})
}

func printNotice(c *cobra.Command, text string) {
	if !NewPrinter(c).JSON {
		_, _ = fmt.Fprintln(c.ErrOrStderr(), plaintext.EscapeName(text))
	}
}
