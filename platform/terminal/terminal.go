// Package terminal prompts for passwords and other secrets with the terminal's echo turned off, and
// reads the terminal's width. It starts no goroutine.
package terminal

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
)

// Is reports whether the reader is a terminal.
func Is(in io.Reader) bool {
	f, ok := in.(*os.File)
	return ok && isTerminal(f)
}

// Columns returns the width of the terminal that out writes to. It returns 0 for any other writer,
// and for a terminal without a size, such as a serial console.
func Columns(out io.Writer) int {
	f, ok := out.(*os.File)
	if !ok {
		return 0
	}
	return columns(f)
}

// Prompt prints each prompt and reads a one-line answer to it from the terminal, with echo turned
// off.
func Prompt(in *os.File, out io.Writer, prompts ...string) (replies []string, err error) {
	restore, err := hideInput(in)
	if err != nil {
		return nil, fmt.Errorf("terminal: %w", err)
	}
	defer func() { err = errors.Join(err, restore()) }()
	lines := bufio.NewReader(in)
	for _, q := range prompts {
		_, _ = fmt.Fprint(out, q)
		line, err := lines.ReadString('\n')
		_, _ = fmt.Fprintln(out) // the user's newline was not echoed
		if err != nil {
			return nil, fmt.Errorf("terminal: %w", err)
		}
		replies = append(replies, strings.TrimRight(line, "\r\n"))
	}
	return replies, nil
}
