// Package tutorial follows a tutorial of the manual word for word. It runs each block of commands as it
// stands in the page, apart from the placeholders that a reader replaces too.
//
// A block of text after a block of commands is their expected output, in which … stands for any text.
// Such commands are repeated until they print it, as a reader would repeat them.
package tutorial

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"
)

// Page is the tutorial's path from the root of the repository.
const Page = "docs/start/tutorial-logs.md"

// The sections of which a reader follows one.
const (
	Package = "With the package"
	Image   = "With the image"
)

// The sections in which a reader does something that is not a command.
const (
	cutLink     = "Cut the link"
	restoreLink = "Restore the link"
	newTerminal = "Read the central Kafka"
)

const timeout = 2 * time.Minute

// Reader is what a reader of the tutorial has.
type Reader struct {
	// Setup is Package, Image, or "" for a node that is set up already.
	Setup string
	// Placeholders are pairs of a placeholder and its value.
	Placeholders []string
	// Shell runs a script with sh -e, and returns its output.
	Shell func(script string) (string, error)
	// CutLink and RestoreLink make the central Kafka unreachable and reachable. They are nil for a
	// tutorial without a link.
	CutLink, RestoreLink func() error
}

type step struct{ section, commands, output string }

func parse(page string) (steps []step) {
	section := ""
	for i, part := range strings.Split(page, "```") {
		language, text, _ := strings.Cut(part, "\n")
		switch {
		case i%2 == 0:
			for _, heading := range regexp.MustCompile(`(?m)^#+ (?:\d\. )?(.*)`).FindAllStringSubmatch(part, -1) {
				section = heading[1]
			}
		case language == "sh":
			steps = append(steps, step{section: section, commands: text})
		case language == "text" && len(steps) > 0:
			steps[len(steps)-1].output = text
		}
	}
	return steps
}

// Follow follows the tutorial in the given file.
func (r Reader) Follow(ctx context.Context, file string) error {
	page, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	exports := "" // of the terminal
	actions := map[string]func() error{cutLink: r.CutLink, restoreLink: r.RestoreLink, newTerminal: func() error { exports = ""; return nil }}
	if r.CutLink == nil {
		clear(actions)
	}
	for _, s := range parse(strings.NewReplacer(r.Placeholders...).Replace(string(page))) {
		if (s.section == Package || s.section == Image) && s.section != r.Setup {
			continue
		}
		if action := actions[s.section]; action != nil {
			if err := action(); err != nil {
				return fmt.Errorf("%s: %w", s.section, err)
			}
			delete(actions, s.section)
		}
		if err := r.run(ctx, exports+s.commands, s.output); err != nil {
			return fmt.Errorf("%s: %w", s.section, err)
		}
		exports += strings.Join(regexp.MustCompile(`(?m)^export .*\n`).FindAllString(s.commands, -1), "")
	}
	for section := range actions {
		return fmt.Errorf("%s has no commands in a section %q", file, section)
	}
	return nil
}

func (r Reader) run(ctx context.Context, script, output string) error {
	words := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	expected := regexp.MustCompile("^" + strings.ReplaceAll(strings.NewReplacer(" … ", "…", "… ", "…", " …", "…").Replace(regexp.QuoteMeta(words(output))), "…", ".*") + "$")
	for deadline := time.Now().Add(timeout); ; time.Sleep(500 * time.Millisecond) {
		got, err := r.Shell(script)
		switch {
		case output == "" || err == nil && expected.MatchString(words(got)):
			return err
		case time.Now().After(deadline) || ctx.Err() != nil:
			return fmt.Errorf("%sprints (error: %w)\n%s\ninstead of\n%s", script, err, got, output)
		}
	}
}
