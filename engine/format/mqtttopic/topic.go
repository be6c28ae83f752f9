// Package mqtttopic implements MQTT's topic names and topic filters (MQTT 5, section 4.7), and two
// indexes: Filters finds the filters that match a name, and Names finds the names that match a filter.
//
// The package is pure. Its indexes are not safe for concurrent use.
package mqtttopic

import (
	"errors"
	"math"
	"strings"
	"unicode/utf8"
)

// separatorsMax bounds the depth of the indexes. Mosquitto has the same limit.
const separatorsMax = 200

const sharePrefix = "$share/"

// ValidText reports whether s is UTF-8 without control characters and noncharacters (section 1.5.4).
func ValidText(s string) bool {
	ascii := true
	for _, r := range s {
		if r < 0x20 || r >= 0x7f && (r <= 0x9f || r >= 0xfdd0 && r <= 0xfdef || r&0xfffe == 0xfffe) {
			return false
		}
		ascii = ascii && r < utf8.RuneSelf
	}
	return ascii || utf8.ValidString(s)
}

func checkLevels(s string) error {
	switch {
	case s == "":
		return errors.New("the topic is empty")
	case len(s) > math.MaxUint16:
		return errors.New("the topic is longer than 65,535 bytes")
	case !ValidText(s):
		return errors.New("the topic has a control character, or is not valid UTF-8")
	case len(s) > separatorsMax && strings.Count(s, "/") > separatorsMax:
		return errors.New("the topic has more than 200 slashes")
	}
	return nil
}

func hasWildcard(s string) bool { return strings.Contains(s, "+") || strings.Contains(s, "#") }

// CheckName returns an error unless a message can have this topic.
func CheckName(name string) error {
	if hasWildcard(name) {
		return errors.New("the topic of a message cannot contain the wildcards + and #")
	}
	return checkLevels(name)
}

// CheckFilter returns an error unless filter is a topic filter or a shared subscription.
func CheckFilter(filter string) error {
	if group, rest, shared := SplitShared(filter); shared && (group == "" || rest == "" || hasWildcard(group)) {
		return errors.New("a shared subscription must have the form $share/GROUP/FILTER")
	}
	return CheckPlainFilter(filter)
}

// CheckPlainFilter is like CheckFilter, but gives $share no special meaning.
func CheckPlainFilter(filter string) error {
	for rest, more := filter, true; more; {
		var level string
		level, rest, more = strings.Cut(rest, "/")
		if len(level) > 1 && hasWildcard(level) || level == "#" && more {
			return errors.New("a wildcard must fill a whole level of the filter, and # must be the last level")
		}
	}
	return checkLevels(filter)
}

// SplitShared splits $share/GROUP/FILTER. It returns any other filter unchanged, as rest.
func SplitShared(filter string) (group, rest string, shared bool) {
	if rest, shared = strings.CutPrefix(filter, sharePrefix); shared {
		group, rest, _ = strings.Cut(rest, "/")
	}
	return group, rest, shared
}

// Match reports whether a valid filter matches a name. A filter that begins with a wildcard matches
// no name that begins with $ [MQTT-4.7.2-1]. Given another filter in place of the name, Match
// reports whether the first matches every name that the other does.
func Match(filter, name string) bool {
	if strings.HasPrefix(name, "$") && !strings.HasPrefix(filter, "$") {
		return false
	}
	for filter != "#" {
		want, filterRest, filterMore := strings.Cut(filter, "/")
		level, nameRest, nameMore := strings.Cut(name, "/")
		switch {
		case level == "#", want != "+" && want != level:
			return false
		case !nameMore:
			return !filterMore || filterRest == "#"
		case !filterMore:
			return false
		}
		filter, name = filterRest, nameRest
	}
	return true
}
