package logline

import (
	"slices"
	"strings"
)

// Filter selects entries by their headers. The zero value selects every entry.
type Filter struct {
	// Hosts and Apps are patterns in which * stands for any text, and case is ignored. A host pattern
	// also matches the sender's IP address. An app pattern also matches the systemd unit.
	Hosts, Apps []string
	// Level selects this level and more severe ones. An entry without a level then never matches.
	Level *Level
}

// Empty reports whether the filter selects every entry.
func (f *Filter) Empty() bool { return len(f.Hosts) == 0 && len(f.Apps) == 0 && f.Level == nil }

// Match reports whether the filter selects an entry. The function header returns the value of one of
// the entry's headers, or nil.
func (f *Filter) Match(header func(name string) []byte) bool {
	if f.Level != nil {
		if l, err := ParseLevel(string(header(Severity))); err != nil || l > *f.Level {
			return false
		}
	}
	return (len(f.Hosts) == 0 || matchesAny(f.Hosts, header(Host)) || matchesAny(f.Hosts, header(Peer))) &&
		(len(f.Apps) == 0 || matchesAny(f.Apps, header(App)) || matchesAny(f.Apps, header(Unit)))
}

// nameBytesMax exceeds the length of any host or unit name. It bounds the work of a match.
const nameBytesMax = 512

func matchesAny(patterns []string, name []byte) bool {
	if len(name) == 0 || len(name) > nameBytesMax {
		return false
	}
	lower := strings.ToLower(string(name))
	return slices.ContainsFunc(patterns, func(p string) bool { return matches(strings.ToLower(strings.TrimSpace(p)), lower) })
}

// matches differs from path.Match in that slashes and brackets are ordinary, as in postfix/smtpd.
func matches(pattern, name string) bool {
	literal, pattern, more := strings.Cut(pattern, "*")
	name, ok := strings.CutPrefix(name, literal)
	if !more {
		return ok && name == ""
	}
	for ok {
		if literal, pattern, more = strings.Cut(pattern, "*"); !more {
			return strings.HasSuffix(name, literal)
		}
		_, name, ok = strings.Cut(name, literal)
	}
	return false
}
