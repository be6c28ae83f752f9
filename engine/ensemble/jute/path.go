package jute

import "strings"

// ValidPath reports whether a path is valid for a write (PathUtils.validatePath). Reads are not
// validated, because they simply find no znode. A valid path:
//
//   - starts with a slash, and does not end with one unless it is the root;
//   - has no empty, "." or ".." component;
//   - has no control characters, surrogates, private-use characters or U+FFF0 to U+FFFF.
//
// The last rule also excludes invalid UTF-8, which decodes to U+FFFD, and characters beyond U+FFFF,
// which are surrogate pairs in Java.
func ValidPath(path string) bool {
	if path == "" || path[0] != '/' {
		return false
	}
	if len(path) == 1 {
		return true
	}
	if path[len(path)-1] == '/' {
		return false
	}
	start := 1 // start of the current component
	for i, c := range path {
		if i == 0 {
			continue
		}
		switch {
		case c == '/':
			if relative(path[start:i]) {
				return false
			}
			start = i + 1
		case c <= 0x1f, c >= 0x7f && c <= 0x9f, c >= 0xd800 && c <= 0xf8ff, c >= 0xfff0:
			return false
		}
	}
	return !relative(path[start:])
}

// relative reports whether a path component is empty, "." or "..".
func relative(component string) bool { return component == "" || component == "." || component == ".." }

// SplitPath splits a path at its last slash. For a child of the root, parent is "", which is an
// alias of "/". ok is false if the path has no slash and so cannot name a znode.
func SplitPath(path string) (parent, name string, ok bool) {
	i := strings.LastIndexByte(path, '/')
	if i < 0 {
		return "", "", false
	}
	return path[:i], path[i+1:], true
}
