package syslog

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/leodido/go-syslog/v4/rfc3164"
	"pgregory.net/rapid"

	"cairn/engine/servicekit/logline"
)

// samples map messages to their headers, without the peer, and their text.
var samples = [][2]string{
	// rsyslog over TCP and over RELP
	{"<38>Mar  4 08:00:01 press-3 sshd[812]: Accepted key", "host=press-3 severity=info facility=auth app=sshd pid=812 time=Mar  4 08:00:01 | Accepted key"},
	{"<13>2026-03-14T08:00:01.123456+01:00 press-3 root: hi", "host=press-3 severity=notice facility=user app=root time=2026-03-14T08:00:01.123456+01:00 | hi"},
	// logger
	{
		`<11>1 2026-03-14T08:00:01.5Z oven.example.com pump 7 ID1 [timeQuality tzKnown="1" isSynced="0"] ` + "\ufeffzu heiß",
		"host=oven.example.com severity=err facility=user app=pump pid=7 msgid=ID1 time=2026-03-14T08:00:01.5Z sd.timeQuality.isSynced=0 sd.timeQuality.tzKnown=1 | zu heiß",
	},
	{"<14>1 - - - - - -", "host=192.0.2.7 severity=info facility=user | "},
	{"<14>1 - h a - - - \xff\x00\n", "host=h severity=info facility=user app=a | \xff\x00\n"},
	{"<14>1 2026-03-14T08:00:01.123456789Z h a - - - nanoseconds", "host=h severity=info facility=user app=a time=2026-03-14T08:00:01.123456789Z | nanoseconds"},
	{"<14>1 - h a - - no structured data", "host=h severity=info facility=user app=a | 1 - h a - - no structured data"},
	// the C library, BusyBox, Python and Cisco IOS
	{"<30>Mar 14 08:00:01 dnsmasq[7]: query", "host=192.0.2.7 severity=info facility=daemon app=dnsmasq pid=7 time=Mar 14 08:00:01 | query"},
	{"<30>udhcpc[7]: lease", "host=192.0.2.7 severity=info facility=daemon app=udhcpc pid=7 | lease"},
	{"<12>disk is full\x00", "host=192.0.2.7 severity=warning facility=user | disk is full\x00"},
	{"<12>1 apple left", "host=192.0.2.7 severity=warning facility=user | 1 apple left"},
	{"<189>237: 000485: router1: *Jan  8 19:46:03.295: %SYS-5-CONFIG_I: done", "host=router1 severity=notice facility=local7 app=%SYS-5-CONFIG_I time=Jan  8 19:46:03.295 | done"},
	// awkward texts
	{"<0>Feb 29 08:00:01 h kernel: \x1b[2J\xff\r\n", "host=h severity=emerg facility=kern app=kernel time=Feb 29 08:00:01 | \x1b[2J\xff\r\n"},
	{"<13>Mar 04 08:00:01 h a: ", "host=h severity=notice facility=user app=a time=Mar  4 08:00:01 | "},
	{"<13>Mar 14 08:00:01 h a[1] has no tag", "host=h severity=notice facility=user time=Mar 14 08:00:01 | a[1] has no tag"},
	{"<13>Mar 14 08:00:01 h a: b: c[2]: d", "host=h severity=notice facility=user app=a time=Mar 14 08:00:01 | b: c[2]: d"},
	{"<13>Mar 14 08:00:01 h postfix/smtpd[9]: " + strings.Repeat("x", 999), "host=h severity=notice facility=user app=postfix/smtpd pid=9 time=Mar 14 08:00:01 | " + strings.Repeat("x", 999)},
	{"<192>too high", "host=192.0.2.7 | <192>too high"},
	{"plain text", "host=192.0.2.7 | plain text"},
}

func describe(message []byte) string {
	a := assembler{parser: newParser(), pool: new(sync.Pool), peer: "192.0.2.7"}
	r := a.record(piece{data: message, first: true, last: true})
	if !bytes.Equal(r.Value, message) {
		panic("the value differs from the message")
	}
	var b strings.Builder
	start := 0
	for _, h := range r.Headers {
		if h.Key == logline.TextStart {
			start, _ = strconv.Atoi(string(h.Value))
		} else if h.Key != logline.Peer {
			fmt.Fprintf(&b, "%s=%s ", h.Key, h.Value)
		}
	}
	return b.String() + "| " + string(message[start:])
}

func TestHeadersOfRealSenders(t *testing.T) {
	for _, s := range samples {
		if got := describe([]byte(s[0])); got != s[1] {
			t.Errorf("%q\n got %q\nwant %q", s[0], got, s[1])
		}
	}
}

func checkShortcut(t interface{ Fatalf(string, ...any) }, rest []byte) {
	var short fields
	if !parseCommon(&short, rest) {
		return
	}
	header := string(rest[:short.textStart])
	if short.time[0] <= '9' { // package time has parsed this form
		header = "Mar 14 08:00:01" + header[strings.IndexByte(header, ' '):]
	}
	parsed, err := rfc3164.NewMachine().Parse([]byte("<0>" + header + "text"))
	if m, ok := parsed.(*rfc3164.SyslogMessage); err != nil || !ok || text(m.Hostname) != short.host || text(m.Appname) != short.app || text(m.ProcID) != short.pid {
		t.Fatalf("%q: the shortcut gives %+v, and the library %+v, %v", rest, short, parsed, err)
	}
}

func TestShortcutAgreesWithTheLibrary(t *testing.T) {
	header := rapid.StringMatching(`(Feb|Apr|Dec|ebM) [ 0-3][0-9] [0-2][0-9]:[0-6]0:[0-6]9 [a1.-]{1,3} [aZ1/_-]{1,3}(a{44,46})?(\[[0-9a]{0,11}\])?: [a :\[\]\n]{0,8}`)
	rapid.Check(t, func(t *rapid.T) { checkShortcut(t, []byte(header.Draw(t, "header"))) })
}

// FuzzSyslog passes a stream through both framers and the parser.
func FuzzSyslog(f *testing.F) {
	for _, s := range slices.Concat(samples, deviceSamples) {
		f.Add([]byte(s[0]))
		f.Add(fmt.Appendf(nil, "%d %s%[2]s\n", len(s[0]), s[0]))
		f.Add(fmt.Appendf(nil, "1 open 0\n2 syslog %d %s\n", len(s[0]), s[0]))
	}
	f.Fuzz(func(t *testing.T, stream []byte) {
		describe(stream)
		checkShortcut(t, stream[bytes.IndexByte(stream, '>')+1:])
		for _, framer := range []framer{&streamFramer{}, &relpFramer{}} {
			messages, _ := frame(framer, stream, 80, func() int { return 7 })
			for _, m := range messages {
				if !bytes.Contains(stream, []byte(m)) {
					t.Fatalf("%q is not in the stream", m)
				}
			}
		}
	})
}

// frame feeds a stream to a framer through a buffer of the given size, and joins split messages.
func frame(f framer, stream []byte, size int, readSize func() int) (messages []string, _ error) {
	var buf []byte
	for s := more; ; {
		p, n, err := f.next(buf, s)
		switch {
		case err != nil || n == 0 && s == closed:
			return messages, err
		case n == 0 && s == full:
			panic("the framer is stuck at a full buffer")
		case n > 0:
			if p.first {
				messages = append(messages, "")
			}
			messages[len(messages)-1] += string(p.data)
			buf, s = buf[n:], more
		case len(buf) == size:
			s = full
		case len(stream) == 0:
			s = closed
		default:
			n = min(readSize(), size-len(buf), len(stream))
			buf, stream = append(buf, stream[:n]...), stream[n:]
		}
	}
}

func TestFramingSurvivesAnyReadsAndSplits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var f framer = &streamFramer{}
		acknowledged := rapid.Bool().Draw(t, "relp")
		var stream []byte
		var want []string
		for i := range rapid.IntRange(1, 6).Draw(t, "messages") {
			framing := rapid.SampledFrom([]string{"counted", "\n", "\r\n", "\x00"}).Draw(t, "framing")
			alphabet := []string{"a", "1", " ", "é", "\xff", "\x00a", "\ra", strings.Repeat("x", 70)}
			if acknowledged || framing == "counted" {
				alphabet = append(alphabet, "\n", "\x00<")
			}
			m := "<1>" + strings.Join(rapid.SliceOfN(rapid.SampledFrom(alphabet), 0, 12).Draw(t, "text"), "")
			switch want = append(want, m); {
			case acknowledged:
				f, stream = &relpFramer{}, fmt.Appendf(stream, "%d syslog %d %s\n", i+1, len(m), m)
			case framing == "counted" && !bytes.HasSuffix(stream, []byte{0}):
				stream = fmt.Appendf(stream, "%d %s", len(m), m)
			case framing == "counted":
				want = want[:len(want)-1]
			default:
				stream = append(stream, m+framing...)
			}
		}
		got, err := frame(f, stream, 64, func() int { return rapid.IntRange(1, 64).Draw(t, "read") })
		if err != nil || fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
			t.Fatalf("got %q, %v; want %q", got, err, want)
		}
	})
}

func TestLinesThatBeginWithNumbers(t *testing.T) {
	got, _ := frame(&streamFramer{}, []byte("12 apples\n2026-03-14 x\n99 <1>cut short"), 64, func() int { return 3 })
	if want := `["12 apples" "2026-03-14 x" "<1>cut short"]`; fmt.Sprintf("%q", got) != want {
		t.Errorf("got %q, want %s", got, want)
	}
}
