package host

import (
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Root is the directory that contains a machine's /proc and /sys: "/" in production (This), or a
// fake tree in tests. Its methods read the kernel's current values. A missing or unreadable file is
// not an error; the corresponding field is left empty.
type Root string

// This is the machine that the process runs on.
const This Root = "/"

// textBytesMax is the maximum number of bytes read from one file. The largest files are
// /proc/cpuinfo and mountinfo.
const textBytesMax = 4 << 20

// text returns a file's content without surrounding whitespace, and without the zero byte that
// terminates device tree strings.
func (r Root) text(name ...string) string {
	f, err := os.Open(r.path(name...))
	if err != nil {
		return ""
	}
	defer f.Close() //nolint:errcheck // nothing was written
	b, err := io.ReadAll(io.LimitReader(f, textBytesMax))
	if err != nil {
		return ""
	}
	return strings.Trim(string(b), "\x00 \t\r\n")
}

func (r Root) path(name ...string) string { return path.Join(string(r), path.Join(name...)) }

// label is like text, but replaces unprintable characters with spaces. It is for strings set by
// vendors or users, which must not inject escape sequences into a terminal.
func (r Root) label(name ...string) string {
	return strings.TrimSpace(strings.Map(func(c rune) rune {
		if !unicode.IsPrint(c) {
			return ' '
		}
		return c
	}, r.text(name...)))
}

// number parses a file that contains one integer. It returns 0 on failure.
func (r Root) number(name ...string) int64 {
	n, _ := strconv.ParseInt(r.text(name...), 0, 64)
	return n
}

func (r Root) exists(name ...string) bool {
	_, err := os.Stat(r.path(name...))
	return err == nil
}

// list returns the names in a directory that match a pattern, sorted so that disk10 follows disk9.
func (r Root) list(dir, pattern string) []string {
	entries, err := os.ReadDir(r.path(dir))
	if err != nil {
		return nil
	}
	var names []string
	for _, e := range entries {
		if ok, err := path.Match(pattern, e.Name()); ok && err == nil {
			names = append(names, e.Name())
		}
	}
	slices.SortStableFunc(names, func(a, b string) int {
		if len(a) != len(b) {
			return len(a) - len(b)
		}
		return strings.Compare(a, b)
	})
	return names
}

// fields parses a file of lines such as "name: value" or "NAME=value". If a name is repeated, the
// first value wins.
func (r Root) fields(separator string, name ...string) map[string]string {
	all := map[string]string{}
	for line := range strings.Lines(r.text(name...)) {
		key, value, ok := strings.Cut(line, separator)
		if key = strings.TrimSpace(key); ok && all[key] == "" {
			all[key] = strings.TrimSpace(value)
		}
	}
	return all
}

// resolve follows the symbolic links in a path under r. If the path does not exist yet, it resolves
// the longest prefix that does.
func (r Root) resolve(name string) string {
	name = path.Clean("/" + name)
	top, err := filepath.EvalSymlinks(string(r))
	if err != nil {
		return name
	}
	for at, rest := name, ""; ; at, rest = path.Dir(at), path.Join(path.Base(at), rest) {
		followed, err := filepath.EvalSymlinks(r.path(at))
		if err == nil {
			if below, ok := strings.CutPrefix(followed, strings.TrimSuffix(top, "/")); ok {
				return path.Join("/", below, rest)
			}
			return name // a symbolic link points outside the Root directory
		}
		if at == "/" {
			return name
		}
	}
}
