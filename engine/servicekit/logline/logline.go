// Package logline defines how a log entry is stored as a record, and selects entries by their
// headers. The connectors that collect logs and the routes that read them share it.
//
// A record's key is the host, so that a host's entries stay in order. Its value is the entry's bytes
// as they arrived. Parsed fields are headers with text values.
//
// The package is pure.
package logline

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// The names of the headers. A header is absent if its field is unknown.
const (
	Host     = "host"
	Severity = "severity" // a Level's name
	Facility = "facility"
	App      = "app"
	PID      = "pid"
	MsgID    = "msgid"
	Time     = "time" // by the sender's clock
	Peer     = "peer" // the IP address from which the entry arrived
	Unit     = "unit" // of systemd
	File     = "file"
	// TextStart is the position in the value at which the message follows the syslog header.
	TextStart = "text.start"
	// Part numbers the records of an oversized entry, or of a line that was stored unfinished, from 1.
	Part = "part"
	// Truncated is the original size of an entry whose end is missing.
	Truncated = "truncated"
)

// Cut returns the position at which to split an oversized entry: n, or up to three bytes less if
// that keeps a UTF-8 sequence whole. The entry must be longer than n bytes.
func Cut(entry []byte, n int) int {
	for i := n; i > 0 && i > n-utf8.UTFMax; i-- {
		if utf8.RuneStart(entry[i]) {
			return i
		}
	}
	return n
}

// Level is a severity as in RFC 5424, section 6.2.1. A lower number is more severe.
type Level int

// The levels.
const (
	Emergency Level = iota
	Alert
	Critical
	Error
	Warning
	Notice
	Info
	Debug
)

var levelNames = [...]string{"emerg", "alert", "crit", "err", "warning", "notice", "info", "debug"}

// String returns the name that syslog and journalctl use.
func (l Level) String() string { return levelNames[l] }

// ParseLevel accepts a level's name, a common synonym in any case, or its number.
func ParseLevel(text string) (Level, error) {
	if len(text) == 1 && text[0] >= '0' && text[0] <= '7' {
		return Level(text[0] - '0'), nil
	}
	if l, ok := levelNamed(strings.ToLower(text)); ok {
		return l, nil
	}
	return 0, fmt.Errorf("%q is not a severity; want %s, or 0 to 7", text, strings.Join(levelNames[:], ", "))
}

func levelNamed(name string) (Level, bool) {
	switch name {
	case "emerg", "emergency", "panic":
		return Emergency, true
	case "alert":
		return Alert, true
	case "crit", "critical", "fatal":
		return Critical, true
	case "err", "error", "severe":
		return Error, true
	case "warning", "warn":
		return Warning, true
	case "notice":
		return Notice, true
	case "info", "informational":
		return Info, true
	case "debug", "trace":
		return Debug, true
	}
	return 0, false
}

// guessBytes is how far into an entry GuessLevel looks.
const guessBytes = 160

// GuessLevel finds the level near the start of an entry that has no fixed format. It is the first
// name of a level that is in capitals, ends a pair of brackets, or follows the word level or
// severity.
func GuessLevel(entry []byte) (Level, bool) {
	letter := func(c byte) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' || c == '_' }
	labelled := false
	for i := 0; i < min(len(entry), guessBytes); i++ {
		start := i
		for i < len(entry) && letter(entry[i]) {
			i++
		}
		if i == start {
			continue
		}
		var lower [len("informational")]byte
		word, capitals := entry[start:min(i, start+len(lower))], true
		for j, c := range word {
			lower[j], capitals = c|0x20, capitals && c < 'a'
		}
		name := lower[:len(word)]
		if l, ok := levelNamed(string(name)); ok && (capitals || labelled || i < len(entry) && entry[i] == ']') {
			return l, true
		}
		labelled = string(name) == "level" || string(name) == "severity"
	}
	return 0, false
}

var facilityNames = [...]string{
	"kern", "user", "mail", "daemon", "auth", "syslog", "lpr", "news", "uucp", "cron", "authpriv", "ftp", "ntp", "audit", "alert", "clock",
	"local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7",
}

// FacilityName returns the name of a facility of RFC 5424, section 6.2.1, or else its number.
func FacilityName(facility int) string {
	if facility < 0 || facility >= len(facilityNames) {
		return strconv.Itoa(facility)
	}
	return facilityNames[facility]
}
