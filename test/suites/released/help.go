package main

import (
	"context"
	"fmt"
	"maps"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

// commands are the command lines that a build's --help names, without "cairn": "topic create". The
// program itself is "".
type commands map[string]*command

// command is what --help says of one.
type command struct {
	flags     []flagHelp // its own, and those that commands below it have from it
	inherited []flagHelp // from the commands above it
}

type flagHelp struct{ name, short, kind, fallback string }

const (
	connectionTopic   = "`cairn help connection`"
	connectionHeading = "Connection flags (see " + connectionTopic + "):"
)

var flagLine = regexp.MustCompile(`^ +(?:-(\w), )? *--([\w-]+)(?: (\w+))?  +(.*)$`)

// continuation matches the line break in a wrapped description.
var continuation = regexp.MustCompile(`\n {7,}`)

var fallbackText = regexp.MustCompile(`\(default (.*)\)$`)

// readHelp asks a build for the help of every command that it lists, and of every released command,
// which it may have hidden.
func readHelp(ctx context.Context, binary string, released commands) (commands, error) {
	shared, err := readConnectionFlags(ctx, binary)
	if err != nil {
		return nil, err
	}
	all := commands{}
	err = all.read(ctx, binary, "", shared)
	for _, path := range slices.Sorted(maps.Keys(released)) {
		if err == nil && all[path] == nil {
			err = all.read(ctx, binary, path, shared)
		}
	}
	return all, err
}

// readConnectionFlags returns the flags of `cairn help connection`. It returns none for a build
// without that topic, which describes them in the help of each command.
func readConnectionFlags(ctx context.Context, binary string) ([]flagHelp, error) {
	text, err := exec.CommandContext(ctx, binary, "--help").Output()
	if err != nil || !strings.Contains(strings.Join(strings.Fields(string(text)), " "), connectionTopic) {
		return nil, err
	}
	if text, err = exec.CommandContext(ctx, binary, "help", "connection").Output(); err != nil {
		return nil, fmt.Errorf("cairn help connection: %w", err)
	}
	_, list, _ := strings.Cut(string(text), "\nConnection flags:\n")
	topic, _ := parseHelp("Usage:\nFlags:\n" + list)
	return topic.flags, nil
}

func (c commands) read(ctx context.Context, binary, path string, shared []flagHelp) error {
	text, err := exec.CommandContext(ctx, binary, append(strings.Fields(path), "--help")...).Output()
	if err != nil {
		return fmt.Errorf("cairn %s --help: %w", path, err)
	}
	if !strings.Contains(string(text), "Usage:\n  cairn "+path) { // an unknown command shows its parent's help
		return fmt.Errorf("cairn %s is missing", path)
	}
	one, below := parseHelp(string(text))
	if strings.Contains(string(text), connectionHeading) { // the page names only the common ones
		offered, err := exec.CommandContext(ctx, binary, slices.Concat([]string{"__completeNoDesc"}, strings.Fields(path), []string{"-"})...).Output()
		if err != nil {
			return fmt.Errorf("complete the flags of cairn %s: %w", path, err)
		}
		one.addOffered(shared, strings.Fields(string(offered)))
	}
	if path != "" && !strings.Contains(string(text), "Global Flags:") {
		one.inherit(c[path[:max(strings.LastIndexByte(path, ' '), 0)]])
	}
	c[path] = one
	for _, name := range below {
		if name == "help" || name == "completion" { // cobra's own
			continue
		}
		if err := c.read(ctx, binary, strings.TrimSpace(path+" "+name), shared); err != nil {
			return err
		}
	}
	return nil
}

// parseHelp reads a page as cobra prints it, or as later builds do. These wrap descriptions, have
// several headings for commands, and count every flag on a page as the command's own.
func parseHelp(text string) (one *command, below []string) {
	one = &command{}
	section := ""
	_, text, _ = strings.Cut(text, "Usage:\n")
	for line := range strings.Lines(continuation.ReplaceAllString(text, "  ")) {
		line = strings.TrimRight(line, "\n")
		if line != "" && line[0] != ' ' {
			section = line
			continue
		}
		switch section {
		case "", "Aliases:", "Examples:", connectionHeading:
		case "Flags:", "Connection flags:", "Global Flags:":
			m := flagLine.FindStringSubmatch(line)
			if m == nil || m[2] == "help" {
				continue
			}
			f := flagHelp{name: m[2], short: m[1], kind: m[3]}
			if d := fallbackText.FindStringSubmatch(strings.Join(strings.Fields(m[4]), " ")); d != nil {
				f.fallback = d[1]
			}
			if section == "Global Flags:" {
				one.inherited = append(one.inherited, f)
			} else {
				one.flags = append(one.flags, f)
			}
		default:
			if words := strings.Fields(line); len(words) > 0 {
				below = append(below, words[0])
			}
		}
	}
	return one, below
}

// addOffered adds the shared flags that the shell completes for the command, unless its page
// describes a flag of the same name.
func (c *command) addOffered(shared []flagHelp, offered []string) {
	for _, f := range shared {
		if !slices.Contains(offered, "--"+f.name) || slices.ContainsFunc(c.flags, func(own flagHelp) bool { return own.name == f.name }) {
			continue
		}
		if !slices.Contains(offered, "-"+f.short) {
			f.short = ""
		}
		c.flags = append(c.flags, f)
	}
}

// inherit moves the flags that the command above has too out of the command's own.
func (c *command) inherit(above *command) {
	c.flags = slices.DeleteFunc(c.flags, func(f flagHelp) bool {
		has := slices.Contains(above.flags, f) || slices.Contains(above.inherited, f)
		if has {
			c.inherited = append(c.inherited, f)
		}
		return has
	})
}

// facts are the commands, and the flags that each takes.
func (c commands) facts(f Facts) {
	for path, one := range c {
		f["command cairn "+path] = "there"
		for _, flag := range slices.Concat(one.flags, one.inherited) {
			where := fmt.Sprintf("flag --%s of cairn %s", flag.name, path)
			f[where] = flag.kind
			if flag.short != "" { // a flag may gain a shorthand, but not lose or change one
				f["shorthand of "+where] = flag.short
			}
			f["default of "+where] = flag.fallback
		}
	}
}

// unused are the commands and flags that no line of a script has.
func (c commands) unused(lines []string) (unused []string) {
	used := map[string]bool{}
	for _, line := range lines {
		c.use(strings.Fields(line), used)
	}
	for path, one := range c {
		if !used[path] && !c.group(path) {
			unused = append(unused, fmt.Sprintf("no line runs cairn %s", path))
		}
		for _, flag := range one.flags {
			if !used[path+" --"+flag.name] {
				unused = append(unused, fmt.Sprintf("no line runs cairn %s with --%s", path, flag.name))
			}
		}
	}
	slices.Sort(unused)
	return unused
}

// group reports whether a command only holds others.
func (c commands) group(path string) bool {
	for other := range c {
		if other != path && strings.HasPrefix(other, path) && (path == "" || other[len(path)] == ' ') {
			return true
		}
	}
	return false
}

// use notes the commands of a line, and their flags. The word serve stands for cairn start.
func (c commands) use(words []string, used map[string]bool) {
	path := ""
	inside := false
	for _, word := range words {
		word = strings.Trim(word, `()"'`)
		next := strings.TrimSpace(path + " " + word)
		name, short := "", ""
		if long, ok := strings.CutPrefix(word, "--"); ok {
			name, _, _ = strings.Cut(long, "=")
		} else if len(word) == 2 && word[0] == '-' {
			short = word[1:]
		}
		switch {
		case word == "cairn" || strings.HasSuffix(word, "='cairn") || strings.HasSuffix(word, "$(cairn"):
			path, inside = "", true
		case word == "serve":
			path, inside = "start", true
			used[path] = true
		case !inside:
		case strings.ContainsAny(word, "|;&") && len(word) <= 2:
			inside = false
		case c[next] != nil && word != "":
			path = next
			used[path] = true
		case name != "" || short != "":
			c.useFlag(path, name, short, used)
		}
	}
}

// useFlag notes a flag where it is defined: at the command, or at one above it.
func (c commands) useFlag(path, name, short string, used map[string]bool) {
	for {
		for _, flag := range c[path].flags {
			if flag.name == name || short != "" && flag.short == short {
				used[path+" --"+flag.name] = true
				return
			}
		}
		if path == "" {
			return
		}
		path = path[:max(strings.LastIndexByte(path, ' '), 0)]
	}
}
