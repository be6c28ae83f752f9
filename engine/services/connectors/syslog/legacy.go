package syslog

import (
	"regexp"
	"strings"
	"sync"
	"time"

	"cairn/engine/servicekit/logline"
)

// legacyBytes is how much of a message is searched for a header that does not follow RFC 5424.
const legacyBytes = 400

// The parts of timestamps.
const (
	monthPattern = `(?i:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)`
	yearPattern  = `(?:19|20)\d\d`
	clockPattern = `\d\d?:\d\d:\d\d(?:[.,]\d{1,9}(?:\.\d+)?)?(?:Z|[+-]\d\d(?::?\d\d)?)?`
	// Other names of zones cannot be told from hosts.
	zonePattern = `(?:UTC|GMT|[CEW]ES?T|MES?[TZ]|[ACEMP][SD]T|A[CEKW][SD]T|NZ[SD]T|[BDHIJK]ST|MSK|SGT|HKT|BRT|SAST)(?:[+-]\d\d?(?::\d\d)?)?`
	datePattern = `(?:(?:` + yearPattern + ` |(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun) )?` + monthPattern + ` +\d\d?(?:,? ` + yearPattern + `)? +` +
		`|` + yearPattern + `[-/:]\d\d?[-/:]\d\d?[T -])`
	stampPattern = datePattern + clockPattern + `(?: ` + zonePattern + `)?(?: ` + yearPattern + `)?`
)

// grammar holds the patterns of the headers that senders write in the name of RFC 3164. That RFC only
// describes a habit, and the libraries that parse it reject what most network devices send.
type grammar struct {
	stamp, host, tag     *regexp.Regexp
	mnemonic, ciscoField *regexp.Regexp
	devices              []device
}

// legacy is compiled on first use, so that a node without a syslog connector does not pay for it.
var legacy = sync.OnceValue(func() *grammar {
	return &grammar{
		// Cisco puts * or . before the time of a clock that is not synchronized.
		stamp:      regexp.MustCompile(`^[*.]?(` + stampPattern + `):?(?: +|$)`),
		host:       regexp.MustCompile(`^([^\x00-\x20\x7f=|%\[]{0,254}[^\x00-\x20\x7f=|%\[:]) +(?:: )?`),
		tag:        regexp.MustCompile(`^([!-9;-Z\\-~]{1,48})(?:\[([!-\\^-~]*)\])?:(?: |$)`),
		mnemonic:   regexp.MustCompile(`^(%\w+(?:-\w*)*-[0-7A-Z]-\w+) ?: ?`),
		ciscoField: regexp.MustCompile(`^(?:(?:\d*|\d+:\d\d:\d\d(?:\.\d+)?|\d+[ywd]\d+[wdh]|\w+(?:/\w+)+|\*[\w-]+):|\(\w+\) |\d+ |%\$ [\w-]+ %\$) *`),
		devices:    devices(),
	}
})

// parse reads the text after the priority:
//
//	[TIMESTAMP [HOST]] [TAG[PID]:] TEXT
func (g *grammar) parse(f *fields, rest []byte) {
	all := string(rest[:min(len(rest), legacyBytes)])
	if i := strings.LastIndexByte(all, ' '); len(rest) > legacyBytes && strings.Contains(all[i+1:], "host=") {
		all = all[:i+1] // the name may be incomplete
	}
	text := strings.TrimLeft(all, " ")
	if f.priority < 0 { // any text can look like a tag
		text, _ = g.parseDevice(f, all)
	} else if rest, ok := g.parseCisco(f, text); ok {
		text = rest
	} else {
		text = g.parseHeader(f, text)
	}
	f.textStart += len(all) - len(text)
	f.host, f.app = strings.ToValidUTF8(f.host, "?"), strings.ToValidUTF8(f.app, "?")
}

func (g *grammar) parseHeader(f *fields, text string) string {
	// Some senders put the version of RFC 5424 before such a header.
	unversioned := strings.TrimPrefix(text, "1 ")
	if m := g.stamp.FindStringSubmatch(unversioned); m != nil {
		f.time, text = normalTime(m[1]), unversioned[len(m[0]):]
	}
	if rest, ok := g.parseDevice(f, text); ok {
		return rest
	}
	m := g.host.FindStringSubmatch(text)
	if f.time == "" || m == nil {
		return g.parseTag(f, text)
	}
	named := *f
	if m[1] != "-" {
		named.host = m[1]
	}
	rest, ok := g.parseDevice(&named, strings.TrimPrefix(text[len(m[0]):], m[0])) // UniFi OS names its host twice
	if !ok {
		rest = g.parseTag(&named, rest)
	}
	// Applications also begin their text with "2026-03-14 08:00:01", and name no host after it.
	if _, err := logline.ParseLevel(m[1]); f.time[4] == '-' && f.time[10] != 'T' && (err == nil || named.app == "") {
		return text
	}
	*f = named
	return rest
}

func (g *grammar) parseTag(f *fields, text string) string {
	m := g.tag.FindStringSubmatch(text)
	if m == nil {
		return text
	}
	f.app, f.pid = m[1], m[2]
	return text[len(m[0]):]
}

// parseCisco reads the fields before a mnemonic such as %LINK-3-UPDOWN. Each is optional:
//
//	IOS      COUNTER: HOST: SEQUENCE: TIMESTAMP ZONE: %MNEMONIC: TEXT
//	IOS XR   COUNTER: HOST NODE:TIMESTAMP ZONE: PROCESS[PID]: %MNEMONIC : TEXT
//	NX-OS    HOST: TIMESTAMP ZONE: %MNEMONIC: TEXT
//	ASA      TIMESTAMP HOST : %MNEMONIC: TEXT
func (g *grammar) parseCisco(f *fields, text string) (string, bool) {
	// Debug output has no mnemonic, but begins with the counter.
	after := strings.TrimLeft(text, "0123456789")
	counted := len(after) < len(text) && strings.HasPrefix(after, ": ")
	if !counted && !strings.Contains(text, "%") {
		return "", false
	}
	found, zoneNext := *f, false
	for size := len(text); ; {
		if m := g.mnemonic.FindStringSubmatch(text); m != nil {
			if *f = found; f.app != "" {
				return text, true
			}
			f.app = m[1]
			return text[len(m[0]):], true
		}
		if m := g.stamp.FindStringSubmatch(text); m != nil {
			if found.app != "" && found.pid == "" { // a name before the timestamp is the host
				found.host, found.app = found.app, ""
			}
			zoneNext = (len(text) < size || text[0] == '*' || text[0] == '.') && !strings.HasSuffix(m[0], ": ")
			found.time, text = normalTime(m[1]), text[len(m[0]):]
			continue
		}
		host, before := g.host.FindStringSubmatch(text), len(text)
		switch skipped := g.ciscoField.FindString(text); {
		case skipped != "":
			text = text[len(skipped):]
		case host != nil && found.host == "" && found.app == "" && (!counted || found.time == ""):
			found.host, text = host[1], text[len(host[0]):]
		case found.app == "":
			if text = g.parseTag(&found, text); zoneNext && found.pid == "" {
				found.app = ""
			} else if found.host == "" && found.pid == "" && (found.time == "" || strings.HasPrefix(text, "%ASA") || strings.HasPrefix(text, "%FTD")) {
				found.host, found.app = found.app, ""
			}
		}
		if zoneNext = false; len(text) == before {
			if counted && found.time != "" {
				*f = found
				return text, true
			}
			return "", false
		}
	}
}

// normalTime gives the two standard forms of a timestamp one spelling, and keeps the others.
func normalTime(stamp string) string {
	for _, layout := range []string{"Jan _2 15:04:05.999999", time.RFC3339Nano} {
		if t, err := time.Parse(layout, stamp); err == nil {
			return t.Format(layout)
		}
	}
	return stamp
}
