package mosquitto

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"cairn/platform/plaintext"
)

// fileBytesMax has space for 100,000 users.
const fileBytesMax = 16 << 20

// line is a line of the configuration or the ACL file: a keyword, and the rest.
type line struct {
	Position
	key, value string
}

var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// isBlank includes the byte-order mark, which stays inside a file that was joined from several.
func isBlank(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' }

// linesOf yields a file's lines without the spaces around them. It skips comments and empty lines.
func linesOf(file string, content []byte) iter.Seq2[Position, string] {
	return func(yield func(Position, string) bool) {
		decoded := plaintext.Decode(content)
		at := Position{File: file}
		for text := range strings.SplitSeq(lineEnds.Replace(string(decoded)), "\n") {
			at.Line++
			text = strings.TrimFunc(text, isBlank)
			if text != "" && text[0] != '#' && !yield(at, text) {
				return
			}
		}
	}
}

// cutWord splits off the first word.
func cutWord(text string) (word, rest string) {
	if end := strings.IndexFunc(text, isBlank); end >= 0 {
		return text[:end], strings.TrimLeftFunc(text[end:], isBlank)
	}
	return text, ""
}

// words returns the words of a value, up to a comment. The first word may begin with #.
func (l line) words() []string {
	all := strings.FieldsFunc(l.value, isBlank)
	for i, word := range all {
		if i > 0 && word[0] == '#' {
			return all[:i]
		}
	}
	return all
}

// word returns the first word of the value, which is all that Mosquitto reads of a number or a switch.
func (l line) word() string {
	word, _ := cutWord(l.value)
	return word
}

func (l line) isSet() bool { return l.key != "" }

// isTrue is for a line that checkValue has accepted.
func (l line) isTrue() bool { return l.word() == "true" || l.word() == "1" }

func readFile(name string) ([]byte, error) {
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() && name != os.DevNull {
		return nil, fmt.Errorf("%s is not a regular file", name)
	}
	file, err := os.Open(name)
	if errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("%w; run the command as root", err)
	} else if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // read-only
	content, err := io.ReadAll(io.LimitReader(file, fileBytesMax+1))
	if err == nil && len(content) > fileBytesMax {
		err = fmt.Errorf("%s is larger than the limit of %d MiB", name, fileBytesMax>>20)
	}
	if err != nil {
		return nil, err
	}
	if err := plaintext.CheckNUL(plaintext.Decode(content)); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return content, nil
}

// readNamed reads the file that a line names. A failure blocks the import.
func (s *Setup) readNamed(l line) (file string, content []byte, ok bool) {
	if !l.isSet() {
		return "", nil, false
	}
	file, err := s.locate(l)
	if err == nil {
		content, err = readFile(file)
	}
	if err != nil {
		s.block(l.Position, "%s: %v", l.key, err)
	}
	return file, content, err == nil
}

// locate finds the path that a line names. Mosquitto resolves a relative path in its own working
// directory, which is unknown, so the main file's and the current one are tried. A path from a
// container or from another machine is looked for below the main file's directory, and then in
// the directories beside it, where a container's other volumes usually are.
func (s *Setup) locate(l line) (string, error) {
	name := l.value
	if len(name) > 2 && name[0] == '"' && name[len(name)-1] == '"' {
		name = name[1 : len(name)-1]
	}
	asGiven, err := os.Stat(name)
	beside := filepath.Join(s.dir, name)
	if other, missing := os.Stat(beside); missing == nil && !filepath.IsAbs(name) {
		if err == nil && !os.SameFile(asGiven, other) {
			return "", fmt.Errorf("both %s and %s exist: write the absolute path", name, beside)
		}
		return beside, nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return name, nil
	}
	parts := strings.FieldsFunc(name, func(r rune) bool { return r == '/' || r == '\\' })
	var below, besideDir []string
	for i := range parts {
		if slices.Contains(parts[i:], "..") {
			continue
		}
		below = append(below, filepath.Join(s.dir, filepath.Join(parts[i:]...)))
		if i < len(parts)-1 { // a name alone would find /etc/passwd from /etc/mosquitto
			besideDir = append(besideDir, filepath.Join(s.dir, "..", filepath.Join(parts[i:]...)))
		}
	}
	for _, moved := range slices.Concat(below, besideDir) {
		if _, err := os.Stat(moved); err == nil {
			s.note(l.Position, "%s: %s does not exist, so %s is read instead", l.key, name, moved)
			return moved, nil
		}
	}
	if strings.Contains(name, " #") {
		return "", fmt.Errorf("%q does not exist; a comment must have a line of its own", name)
	}
	return "", fmt.Errorf("%q does not exist; if it is a path in a container, copy it to %s", name, s.dir)
}

// filesIn returns the paths of a directory's files with one of the extensions, in Mosquitto's order.
func (s *Setup) filesIn(l line, extensions ...string) (paths []string, _ error) {
	dir, err := s.locate(l)
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return compareNames(a.Name(), b.Name()) })
	for _, e := range entries {
		if extension := filepath.Ext(e.Name()); extension != e.Name() && slices.Contains(extensions, extension) {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths, err
}

// compareNames sorts as src/conf_includedir.c does: A, a, B, b.
func compareNames(a, b string) int {
	return slices.CompareFunc([]rune(a), []rune(b), func(x, y rune) int {
		return cmp.Or(cmp.Compare(unicode.ToUpper(x), unicode.ToUpper(y)), cmp.Compare(x, y))
	})
}
