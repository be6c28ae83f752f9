package syslog

import (
	"regexp"
	"strings"
)

// device is a vendor's way to name the host or the application, in place of a tag.
type device struct {
	// hint is in each such message. Searching for it spares most messages the pattern.
	hint string
	// pattern has groups with the names of fields. The group "text" begins the message's text; without
	// it, the match is a part of the text.
	pattern *regexp.Regexp
	// hostKey and appKey name these fields in a text of KEY=VALUE pairs.
	hostKey, appKey string
}

func devices() []device {
	at := func(pattern string) *regexp.Regexp { return regexp.MustCompile("^" + pattern) }
	const tag = `(?:(?P<app>[\w./-]+)(?:\[(?P<pid>\d+)\])?: )?(?P<text>)`
	return []device{
		// Huawei, H3C and HPE Comware: %%01IFNET/4/LINK_STATE(l)[5]:
		{hint: "/", pattern: at(`(?:\(\w+\) )?(?:%%\d\d)?(?P<app>[A-Z0-9][\w-]*)/[0-7]/(?P<msgid>[A-Za-z][\w-]*)(?:\(\w\))?(?:\[\d+\])?: *(?P<text>)`)},
		// HP ProCurve and ArubaOS-Switch: 00076 ports:
		{hint: ": ", pattern: at(`(?P<msgid>\d{5}) +(?P<app>[\w.-]+): +(?P<text>)`)},
		// Meraki: 1 1773475201.123456789 MX84 flows
		{hint: ".", pattern: at(`(?:1 )?(?P<time>\d{10}\.\d+|0\.0) (?P<host>[\w.-]+) (?P<app>[\w-]+) (?P<text>)`)},
		// Palo Alto: 1,2026/03/14 08:00:01,SERIAL,TRAFFIC,
		{hint: ",", pattern: at(`\d*,\d{4}/\d\d/\d\d [\d:]{8},[\w-]*,(?P<app>[A-Z-]+),`)},
		// MikroTik: system,info,account
		{hint: ",", pattern: at(`(?P<app>[a-z][a-z0-9-]*)(?:,[a-z0-9-]+)*,(?:debug|info|warning|error|critical)(?:,[a-z0-9-]+)* (?P<text>)`)},
		// UniFi: MODEL,MAC,VERSION: in place of the host, or MAC,MODEL-VERSION: after it
		{hint: ",", pattern: at(`(?:\(")?(?P<host>[\w-]+,[0-9a-f]{12},v[\w.+-]+)(?:"\))?:? ` + tag)},
		{hint: ",", pattern: at(`[0-9a-f]{12},[\w.+-]+: (?:: )?` + tag)},
		// CEF and LEEF: CEF:0|VENDOR|PRODUCT|VERSION|EVENT|
		{hint: "EF:", pattern: at(`(?:CEF|LEEF): ?[\d.]+\|(?:[^|\\]|\\.)*\|(?P<app>(?:[^|\\]|\\.)*)\|`), hostKey: "dvchost"},
		// FortiGate
		{hint: "devname=", pattern: at(`(?:date|logver|devname)=`), hostKey: "devname", appKey: "type"},
		// Sophos Firewall
		{hint: "device_name=", pattern: at(`(?:device|device_name|date)=`), hostKey: "device_name", appKey: "log_type"},
		// SonicWall, in the WebTrends format
		{hint: " fw=", pattern: at(`id=`), hostKey: "fw", appKey: "id"},
		// Juniper ScreenOS
		{hint: "NetScreen", pattern: at(`(?P<host>[\w.-]+): (?P<app>NetScreen) (?P<text>)`)},
	}
}

// parseDevice returns the text after a vendor's header. A host in the syslog header takes precedence.
func (g *grammar) parseDevice(f *fields, text string) (rest string, ok bool) {
	for _, d := range g.devices {
		if !strings.Contains(text, d.hint) {
			continue
		}
		m := d.pattern.FindStringSubmatchIndex(text)
		if m == nil {
			continue
		}
		fill := func(field *string, group, key string) {
			if i := d.pattern.SubexpIndex(group); *field == "" && i > 0 && m[2*i] >= 0 {
				*field = text[m[2*i]:m[2*i+1]]
			}
			if *field == "" && key != "" {
				*field = valueOf(text, key)
			}
		}
		fill(&f.host, "host", d.hostKey)
		fill(&f.app, "app", d.appKey)
		fill(&f.pid, "pid", "")
		fill(&f.msgID, "msgid", "")
		fill(&f.time, "time", "")
		if i := d.pattern.SubexpIndex("text"); i > 0 {
			text = text[m[2*i]:]
		}
		return text, true
	}
	return text, false
}

// valueOf returns the value of the first KEY=VALUE or KEY="VALUE", or "".
func valueOf(text, key string) string {
	for {
		before, value, found := strings.Cut(text, key+"=")
		if !found {
			return ""
		}
		if text = value; before != "" && !strings.ContainsAny(before[len(before)-1:], " ,|\t") {
			continue
		}
		ends := " ,\t\r\n"
		if strings.HasPrefix(value, `"`) {
			value, ends = value[1:], `"`
		}
		if end := strings.IndexAny(value, ends); end >= 0 {
			value = value[:end]
		}
		return value
	}
}
