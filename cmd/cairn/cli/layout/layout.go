// Package layout wraps the parts of a help page to a number of columns. It is pure. Every result is
// empty or ends in a newline, and only a word that is too long by itself exceeds the width.
package layout

import (
	"strings"
	"unicode/utf8"

	"cairn/platform/lazy"
)

const (
	// termColumnsMax is the width of the longest term that has its text on the same line.
	termColumnsMax = 28
	// textColumnsMin is the least width of a text beside its term.
	textColumnsMin = 36
)

var (
	listMarker = lazy.Regexp(`^(\d+\.|-) `)
	// tableTerm matches an indented term up to the text beside it.
	tableTerm = lazy.Regexp(`^ +\S+  +`)
	shellWord = lazy.Regexp(`(?:'[^']*'|"[^"]*"|\S)+`)
)

func width(text string) int { return utf8.RuneCountInString(text) }

func spaces(n int) string { return strings.Repeat(" ", n) }

// fill puts words on lines. The first line begins with first and the others with rest, and every
// line but the last ends with more.
func fill(first, rest, more string, words []string, columns int) string {
	var b strings.Builder
	line := first
	for i, word := range words {
		needed := width(line) + 1 + width(word)
		if i < len(words)-1 {
			needed += width(more)
		}
		switch {
		case i == 0:
			line += word
		case needed <= columns:
			line += " " + word
		default:
			b.WriteString(line + more + "\n")
			line = rest + word
		}
	}
	return b.String() + strings.TrimRight(line, " ") + "\n"
}

// Hanging wraps a text whose first line begins with first, and whose other lines begin with rest.
func Hanging(first, rest, text string, columns int) string {
	return fill(first, rest, "", strings.Fields(text), columns)
}

// Prose rewraps paragraphs that are already wrapped for another width. It keeps empty lines, list
// items and indented lines apart.
func Prose(text string, columns int) string {
	var blocks []string
	for line := range strings.SplitSeq(strings.ReplaceAll(strings.Trim(text, "\n"), "\t", "  "), "\n") {
		if last := len(blocks) - 1; last >= 0 && continues(blocks[last], line) {
			blocks[last] += " " + strings.TrimSpace(line)
		} else {
			blocks = append(blocks, line)
		}
	}
	var b strings.Builder
	for _, block := range blocks {
		head := listMarker().FindString(block) + tableTerm().FindString(block)
		if head == "" {
			head = spaces(len(block) - len(strings.TrimLeft(block, " ")))
		}
		b.WriteString(Hanging(head, spaces(width(head)), block[len(head):], columns))
	}
	return b.String()
}

// continues reports whether a line belongs to the block before it.
func continues(block, line string) bool {
	if block == "" || line == "" || block[0] == ' ' || listMarker().MatchString(line) {
		return false
	}
	return line[0] != ' ' || listMarker().MatchString(block)
}

// Row is a term, such as a command or a flag, with its description.
type Row struct{ Term, Text string }

// List returns the rows in two columns, the first of which is at least termColumns wide. A text
// goes below its term if there is too little room beside it.
func List(rows []Row, termColumns, columns int) string {
	for _, r := range rows {
		if width(r.Term) <= termColumnsMax {
			termColumns = max(termColumns, width(r.Term))
		}
	}
	if columns-termColumns-4 < textColumnsMin {
		termColumns = 6
	}
	var b strings.Builder
	indent := spaces(termColumns + 4)
	for _, r := range rows {
		first := "  " + r.Term + spaces(max(termColumns-width(r.Term), 0)+2)
		if width(r.Term) > termColumns {
			b.WriteString("  " + r.Term + "\n")
			first = indent
		}
		b.WriteString(Hanging(first, indent, r.Text, columns))
	}
	return b.String()
}

// ShellCommands returns the words of each command line of a script, with their quotes.
func ShellCommands(script string) (commands [][]string) {
	for line := range strings.Lines(strings.ReplaceAll(script, "\\\n", " ")) {
		commands = append(commands, shellWord().FindAllString(line, -1))
	}
	return commands
}

// Shell indents command lines, and continues long ones with a backslash so that they can be pasted.
// An option or a redirection stays on the same line as its value if both fit on one.
func Shell(script string, columns int) string {
	const rest, more = "      ", ` \`
	var b strings.Builder
	for _, words := range ShellCommands(script) {
		var units []string
		for i, word := range words {
			if last := len(units) - 1; i > 0 && units[last] == words[i-1] && strings.ContainsAny(words[i-1][:1], "->") && word[0] != '-' &&
				width(rest+units[last]+" "+word+more) <= columns {
				units[last] += " " + word
			} else {
				units = append(units, word)
			}
		}
		b.WriteString(fill("  ", rest, more, units, columns))
	}
	return b.String()
}
