package files

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
)

const dateDigits = len("20260314")

// unrotated returns the names from which rotation may have produced a name:
//
//	app.log.1  app.log.2.gz  app.log-20260314  app.log.gz  app-2026-03-14.log
func unrotated(name string) (origins []string) {
	name, compressed := uncompressed(name)
	origins = stems(name, 1)
	if extension := filepath.Ext(name); extension != "" {
		for _, stem := range stems(strings.TrimSuffix(name, extension), dateDigits) {
			origins = append(origins, stem+extension)
		}
	}
	slices.Reverse(origins) // the shortest first
	if compressed {
		origins = append(origins, name)
	}
	return origins
}

// stems returns what can precede a separator and a number or date of some minimum length.
func stems(text string, digitsMin int) (found []string) {
	digits := 0
	for i := len(text) - 1; i > 0; i-- {
		switch c := text[i]; {
		case c >= '0' && c <= '9':
			digits++
		case !strings.ContainsRune(".-_T", rune(c)):
			return found
		case c != 'T' && digits >= digitsMin && text[i+1] >= '0' && text[i+1] <= '9':
			found = append(found, text[:i])
		}
	}
	return found
}

// unnumbered is like unrotated for the less common names, and returns "" for others. A doubtful name
// is just as likely that of another log.
//
//	app.1.log  app.log.old  and, doubtful,  app-1.log  app_1.log  app.log.bak
func unnumbered(name string) (origin string, doubtful bool) {
	name, _ = uncompressed(name)
	extension := filepath.Ext(name)
	name = strings.TrimSuffix(name, extension)
	if slices.Contains([]string{".old", ".bak", ".backup", ".prev"}, extension) {
		return name, extension != ".old"
	}
	if found := stems(name, 1); len(found) > 0 {
		return found[0] + extension, name[len(found[0])] != '.'
	}
	return "", false
}

// namedAfter reports whether a file's name extends that of a log, as app-copy.log does for app.log.
func namedAfter(name string, log path) bool {
	own, base := filepath.Base(name), filepath.Base(string(log))
	rest, ok := strings.CutPrefix(own, strings.TrimSuffix(base, filepath.Ext(base)))
	return ok && own != base && strings.IndexAny(rest, ".-_ ~") == 0
}

// serial returns the digits that rotation has added to the name of a log.
func serial(name, log string) string {
	digits := func(name string) string {
		return strings.Join(strings.FieldsFunc(filepath.Base(name), func(r rune) bool { return !unicode.IsDigit(r) }), "")
	}
	return strings.TrimPrefix(digits(name), digits(log))
}

// oldestFirst orders the files of one log, which are given by modification time. The names decide,
// because the clock may have stepped. Dates ascend, and numbers descend as with logrotate. But some
// libraries count upwards; that is assumed if all times agree, and the highest number is a new file.
func oldestFirst(files []*candidate) []*candidate {
	if len(files) == 1 {
		return slices.Clip(files)
	}
	var dated, numbered, others, current []*candidate
	for _, c := range files {
		switch {
		case c.path == c.origin:
			current = append(current, c)
		case len(c.serial) >= dateDigits:
			dated = append(dated, c)
		case c.serial != "":
			numbered = append(numbered, c)
		default:
			others = append(others, c)
		}
	}
	ascending := func(a, b *candidate) int {
		return cmp.Or(len(a.serial)-len(b.serial), cmp.Compare(a.serial, b.serial))
	}
	slices.SortStableFunc(dated, func(a, b *candidate) int {
		return cmp.Or(cmp.Compare(a.serial[:dateDigits], b.serial[:dateDigits]), ascending(a, b))
	})
	if n := len(numbered); n > 1 && (numbered[n-1].taken || !slices.IsSortedFunc(numbered, ascending)) {
		slices.SortStableFunc(numbered, func(a, b *candidate) int { return ascending(b, a) })
	}
	return slices.Concat(dated, numbered, others, current)
}
