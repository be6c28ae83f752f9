package syslog

import (
	"bytes"
	"cmp"
	"strings"
	"time"
)

// parseCommon parses the header that most senders write, and returns false for any other:
//
//	Mmm dd hh:mm:ss HOST TAG[PID]: TEXT
//	RFC3339-TIME HOST TAG[PID]: TEXT
//
// It is a shortcut for grammar.parse that needs no pattern. FuzzSyslog compares it with a library.
func parseCommon(f *fields, rest []byte) bool {
	const hostBytesMax, tagBytesMax = 255, 48
	stampBytes, stamp := len("Mar 14 08:00:01"), ""
	if len(rest) > len(time.DateTime) && rest[len(time.DateOnly)] == 'T' {
		stampBytes = max(bytes.IndexByte(rest[:min(len(rest), len(time.RFC3339Nano)+1)], ' '), 0)
		t, err := time.Parse(time.RFC3339Nano, string(rest[:stampBytes]))
		if err != nil {
			return false
		}
		stamp = t.Format(time.RFC3339Nano)
	} else if len(rest) <= stampBytes || rest[stampBytes] != ' ' || !isStamp(rest) {
		return false
	}
	host := stampBytes + 1
	hostEnd := nameEnd(rest, host, hostBytesMax)
	if hostEnd < 0 || rest[hostEnd] != ' ' {
		return false
	}
	tagEnd := nameEnd(rest, hostEnd+1, tagBytesMax)
	if tagEnd < 0 {
		return false
	}
	// A number is a year or Cisco's counter. A tag in capitals with a slash is Huawei's, and CEF is none.
	tag := rest[hostEnd+1 : tagEnd]
	if isNumber(rest[host:hostEnd]) || isNumber(tag) || tag[0] <= 'Z' && bytes.IndexByte(tag, '/') > 0 || string(tag) == "CEF" {
		return false
	}
	end := tagEnd
	if rest[tagEnd] == '[' {
		_, digits := number(rest[tagEnd+1:])
		if end = tagEnd + digits + len("[]"); digits == 0 || end > len(rest) || rest[end-1] != ']' {
			return false
		}
	}
	if !bytes.HasPrefix(rest[end:], []byte(": ")) {
		return false
	}
	header := string(rest[:end])
	if f.time, f.host, f.app = cmp.Or(stamp, header[:stampBytes]), header[host:hostEnd], header[hostEnd+1:tagEnd]; end > tagEnd {
		f.pid = header[tagEnd+1 : end-1]
	}
	f.textStart += end + len(": ")
	return true
}

func isNumber(b []byte) bool {
	_, digits := number(b)
	return digits == len(b)
}

// nameEnd returns the position of the byte after a name, or -1 if there is no such name or byte.
func nameEnd(b []byte, start, bytesMax int) int {
	for i := start; i < min(len(b), start+bytesMax+1); i++ {
		c := b[i]
		if c|0x20 >= 'a' && c|0x20 <= 'z' || c >= '0' && c <= '9' || i > start && (c == '.' || c == '-' || c == '_' || c == '/') {
			continue
		}
		if i > start {
			return i
		}
		break
	}
	return -1
}

func isStamp(b []byte) bool {
	const months, lastDays = "JanFebMarAprMayJunJulAugSepOctNovDec", "312931303130313130313031"
	month := strings.Index(months, string(b[:3]))
	// within reports whether two digits are at most a limit.
	within := func(at int, limit string) bool {
		_, digits := number(b[at : at+2])
		return digits == 2 && string(b[at:at+2]) <= limit
	}
	return month%3 == 0 && b[3] == ' ' && b[6] == ' ' && b[9] == ':' && b[12] == ':' && within(7, "23") && within(10, "59") && within(13, "59") &&
		(b[4] == ' ' && b[5] >= '1' && b[5] <= '9' || b[4] != '0' && within(4, lastDays[month/3*2:][:2]))
}
