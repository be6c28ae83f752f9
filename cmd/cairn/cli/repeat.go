package cli

import (
	"bytes"
	"errors"
	"io"

	"github.com/spf13/cobra"

	"cairn/engine/kafka/retry"
)

// Repeatable makes a command start again if an election makes it fail (see package retry). The command
// must be safe to run twice, and must not read standard input. Only the last run's output is printed,
// when that run has ended.
func Repeatable(c *cobra.Command) *cobra.Command {
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		out := &heldOutput{to: c.OutOrStdout()}
		c.SetOut(out)
		defer c.SetOut(nil)
		_ = retry.Do(c.Context(), func() error { // err has the result
			out.Reset()
			err = run(c, args)
			if errors.As(err, new(*ExitError)) {
				return nil // the command line is wrong, or no node responds
			}
			return err
		})
		if _, writeErr := out.WriteTo(out.to); err == nil {
			return writeErr
		}
		return err
	}
	return c
}

// heldOutput collects the standard output of one run of a Repeatable command.
type heldOutput struct {
	bytes.Buffer
	to io.Writer
}

// destination returns the writer that a command's standard output finally reaches.
func destination(c *cobra.Command) io.Writer {
	if held, ok := c.OutOrStdout().(*heldOutput); ok {
		return held.to
	}
	return c.OutOrStdout()
}
