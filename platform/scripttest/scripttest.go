// Package scripttest runs the scripts in a package's testdata folder. It is for tests only.
//
// A script is a series of blocks. Each has commands, a line "----", and what the commands print, up
// to an empty line:
//
//	# A comment states the rule and its source.
//	fetch worker max=2
//	----
//	0-1 delivery 1
//
// With the flag -rewrite, the output replaces the expected one. Review each difference.
package scripttest

import (
	"flag"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

var rewrite = flag.Bool("rewrite", false, "write the scripts' output to testdata instead of comparing it")

const separator = "----"

// Run runs each file that matches testdata/*.txt as a subtest. start creates the state of one script,
// and returns the function that runs its commands.
func Run(t *testing.T, start func(t *testing.T, out io.Writer) func(Command)) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no scripts: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) { RunFile(t, file, start) })
	}
}

// RunFile is like Run, for one script.
func RunFile(t *testing.T, file string, start func(t *testing.T, out io.Writer) func(Command)) {
	s := &script{t: t, file: file}
	s.do = start(t, &s.out)
	s.run()
}

type script struct {
	t    *testing.T
	file string
	do   func(Command)
	out  strings.Builder
}

func (s *script) run() {
	text, err := os.ReadFile(s.file)
	if err != nil {
		s.t.Fatal(err)
	}
	lines := strings.Split(strings.TrimRight(string(text), "\n")+"\n", "\n")
	var rewritten strings.Builder
	for at := 0; at < len(lines); {
		n := slices.Index(lines[at:], separator)
		if n < 0 {
			if len(parse(s.t, lines[at:])) > 0 {
				s.t.Fatalf("%s: the last commands have no line %q", s.file, separator)
			}
			rewritten.WriteString(strings.Join(lines[at:], "\n"))
			break
		}
		commands, end := lines[at:at+n], at+n+slices.Index(lines[at+n:], "")
		got, want := s.block(commands), strings.Join(lines[at+n+1:end+1], "\n")
		if got != want && !*rewrite {
			s.t.Errorf("%s:%d:%s\n---- got\n%s---- want\n%s", s.file, at+n+1, strings.Join(commands, "\n"), got, want)
		}
		rewritten.WriteString(strings.Join(lines[at:at+n+1], "\n") + "\n" + got)
		at = end
	}
	if *rewrite {
		if err := os.WriteFile(s.file, []byte(rewritten.String()), 0o644); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s *script) block(lines []string) string {
	s.out.Reset()
	for _, c := range parse(s.t, lines) {
		s.do(c)
	}
	return s.out.String()
}

// Command is one line of a script. Its methods end the test if an argument is missing or malformed.
type Command struct {
	Name string
	// Args are the words after the name. Options have the form NAME=VALUE.
	Args []string
	// Indented holds the indented lines that follow the command.
	Indented []string

	t *testing.T
}

func parse(t *testing.T, lines []string) (all []Command) {
	for _, line := range lines {
		switch words := strings.Fields(line); {
		case len(words) == 0 || line[0] == '#':
		case line[0] == ' ' && len(all) > 0:
			last := &all[len(all)-1]
			last.Indented = append(last.Indented, line)
		default:
			all = append(all, Command{Name: words[0], Args: words[1:], t: t})
		}
	}
	return all
}

// Fields returns the name and the arguments.
func (c Command) Fields() []string { return append([]string{c.Name}, c.Args...) }

// Words returns the arguments that are not options.
func (c Command) Words() []string {
	return slices.DeleteFunc(slices.Clone(c.Args), func(arg string) bool { return strings.Contains(arg, "=") })
}

// Word returns one of the Words.
func (c Command) Word(i int) string {
	words := c.Words()
	if i >= len(words) {
		c.t.Fatalf("%q needs %d words", c.Fields(), i+1)
	}
	return words[i]
}

// Has reports whether the command has a word.
func (c Command) Has(word string) bool { return slices.Contains(c.Args, word) }

// Text returns an option's value, or "".
func (c Command) Text(option string) string {
	for _, arg := range c.Args {
		if value, ok := strings.CutPrefix(arg, option+"="); ok {
			return value
		}
	}
	return ""
}

// List returns the comma-separated values of an option, or nil.
func (c Command) List(option string) []string {
	if text := c.Text(option); text != "" {
		return strings.Split(text, ",")
	}
	return nil
}

// Int returns an option's number, or the default.
func (c Command) Int(option string, otherwise int64) int64 {
	if text := c.Text(option); text != "" {
		return c.Number(text)
	}
	return otherwise
}

// Number parses a decimal or hexadecimal number.
func (c Command) Number(text string) int64 {
	n, err := strconv.ParseInt(text, 0, 64)
	if err != nil {
		c.t.Fatalf("%q: %v", c.Fields(), err)
	}
	return n
}

// Duration parses a duration.
func (c Command) Duration(text string) time.Duration {
	d, err := time.ParseDuration(text)
	if err != nil {
		c.t.Fatalf("%q: %v", c.Fields(), err)
	}
	return d
}

// Unknown ends the test because the script has no such command.
func (c Command) Unknown() { c.t.Fatalf("unknown command %q", c.Fields()) }
