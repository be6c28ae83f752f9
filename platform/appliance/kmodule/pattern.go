package kmodule

import "strings"

// covers reports whether alias, a glob pattern, matches the whole name. In the pattern, * matches
// any text, ? any character, and [0-9A-F] one character of a set. Hyphen and underscore are
// equivalent, as in modprobe.
//
// path.Match is unsuitable because its * does not match a slash, and device tree names contain
// slashes.
func covers(alias, name string) bool {
	a, n := 0, 0
	star, after := -1, 0 // index of the last * in alias, and the index in name to backtrack to
	for n < len(name) {
		if a < len(alias) && alias[a] == '*' {
			star, after = a, n
			a++
			continue
		}
		if width := element(alias[a:], name[n]); width > 0 {
			a += width
			n++
			continue
		}
		if star < 0 {
			return false
		}
		after++
		a, n = star+1, after
	}
	return strings.Trim(alias[a:], "*") == ""
}

// element returns the length of the pattern's first element if it matches c, and 0 otherwise.
func element(alias string, c byte) int {
	if alias == "" {
		return 0
	}
	switch alias[0] {
	case '?':
		return 1
	case '[':
		end := strings.IndexByte(alias, ']')
		if end > 0 && inSet(alias[1:end], c) {
			return end + 1
		}
		return 0
	}
	if fold(alias[0]) == fold(c) {
		return 1
	}
	return 0
}

// inSet reports whether a character set such as 0-9A-F contains c.
func inSet(set string, c byte) bool {
	for set != "" {
		if len(set) >= 3 && set[1] == '-' {
			if set[0] <= c && c <= set[2] {
				return true
			}
			set = set[3:]
			continue
		}
		if set[0] == c {
			return true
		}
		set = set[1:]
	}
	return false
}

func fold(c byte) byte {
	if c == '-' {
		return '_'
	}
	return c
}
