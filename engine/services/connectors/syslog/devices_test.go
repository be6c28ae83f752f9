package syslog

import "testing"

// deviceSamples map messages to "host|app|text".
var deviceSamples = [][2]string{
	// Cisco IOS and wireless controllers
	{"<187>41: sw: .Mar 14 08:00:03.120 CET: %LINK-3-UPDOWN: down", "sw|%LINK-3-UPDOWN|down"},
	{"<187>41: sw: 000123: *Mar  4 2026 08:00:03 Berlin: %LINK-SP-3-UPDOWN: down", "sw|%LINK-SP-3-UPDOWN|down"},
	{"<187>41: Mar 14 08:00:03.120 NPT: %LINK-3-UPDOWN: down", "|%LINK-3-UPDOWN|down"},
	{"<187>41: 10.0.0.1: 1w2d: %LINK-3-UPDOWN: down", "10.0.0.1|%LINK-3-UPDOWN|down"},
	{"<187>41: 00:01:01: %LINK-3-UPDOWN: down", "|%LINK-3-UPDOWN|down"},
	{"<191>41: sw: *Mar 14 08:00:03.120: ICMP: echo reply sent", "sw|ICMP|echo reply sent"},
	{"<191>41: sw: Mar 14 08:00:03.120 UTC: no tag at 5%", "sw||no tag at 5%"},
	{"<187>Mar 14 08:00:04 10.0.0.1 41: sw: Mar 14 08:00:03: %LINK-3-UPDOWN: relayed", "sw|%LINK-3-UPDOWN|relayed"},
	{"<132>wlc: *radioTask3: Mar 14 08:00:03.120: %RADIO-4-BAND_LOST5: x", "wlc|%RADIO-4-BAND_LOST5|x"},
	// Cisco IOS XR, NX-OS, ASA and Firepower
	{"<190>29: xr RP/0/RSP0/CPU0:Mar 14 08:00:03.120 : ifmgr[7]: %PKT_INFRA-LINK-3-UPDOWN : down", "xr|ifmgr|%PKT_INFRA-LINK-3-UPDOWN : down"},
	{"<190>29: RP/0/RP0/CPU0:Mar 14 08:00:03.120 UTC: config[6]: %MGBL-SYS-5-CONFIG_I : x", "|config|%MGBL-SYS-5-CONFIG_I : x"},
	{"<189>nx: 2026 Mar 14 08:00:03 CDT: %ETHPORT-5-IF_UP: up", "nx|%ETHPORT-5-IF_UP|up"},
	{"<189>: 2026 Mar 14 08:00:03 UTC: %ETHPORT-5-IF_UP: up", "|%ETHPORT-5-IF_UP|up"},
	{"<189>2026 Mar 14 08:00:03 nx %ETHPORT-5-IF_UP: up", "nx|%ETHPORT-5-IF_UP|up"},
	{"<166>Mar 14 2026 08:00:02 fw : %ASA-6-302013: built", "fw|%ASA-6-302013|built"},
	{"<166>Mar 14 2026 08:00:02 FW: %ASA-session-6-302013: built", "FW|%ASA-session-6-302013|built"},
	{"<166>Mar 14 2026 08:00:02: %ASA-6-302013: built", "|%ASA-6-302013|built"},
	{"<166>fw %ASA-6-302013: built", "fw|%ASA-6-302013|built"},
	{"<166>2026-03-14T08:00:02Z fw : %FTD-6-430003: x", "fw|%FTD-6-430003|x"},
	// Arista and Juniper
	{"<189>2026-03-14T08:00:02Z sw Ebra: %LINEPROTO-5-UPDOWN: up", "sw|Ebra|%LINEPROTO-5-UPDOWN: up"},
	{"<28>Mar 14 08:00:01.123 2026  ex mib2d[15]: SNMP_TRAP_LINK_DOWN: x", "ex|mib2d|SNMP_TRAP_LINK_DOWN: x"},
	{"<28>Mar 14 08:00:01 ex /kernel: x", "ex|/kernel|x"},
	{"<133>ns5: NetScreen device_id=ns5", "ns5|NetScreen|device_id=ns5"},
	// HP, Aruba, H3C and Huawei
	{"<14> Mar 14 08:00:01 10.0.0.2 00076 ports:  on-line", "10.0.0.2|ports|on-line"},
	{"<187>Mar 14 08:00:01 2026 ap authmgr[9]: x", "ap|authmgr|x"},
	{"<188>Mar 14 08:00:01 2026 sw %%10IFNET/3/LINK_UPDOWN(l): down", "sw|IFNET|down"},
	{"<188>Mar 14 2026 08:00:01-08:00 sw %%01IFNET/4/LINK_STATE(l)[5]:down", "sw|IFNET|down"},
	{"<188>2026-3-4 08:00:01 sw IFNET/1/IF_LINKDOWN:OID 1.3", "sw|IFNET|OID 1.3"},
	// FortiGate, Palo Alto, SonicWall, Sophos and pfSense
	{`<189>date=2026-03-14 devname="fg" subtype="a" type="traffic"`, `fg|traffic|date=2026-03-14 devname="fg" subtype="a" type="traffic"`},
	{"<189>1 - fg - - - - date=1,devname=fg,type=utm", "fg|utm|date=1,devname=fg,type=utm"},
	{"<14>Mar 14 08:00:01 pa 1,2026/03/14 08:00:01,0001,THREAT,url", "pa|THREAT|1,2026/03/14 08:00:01,0001,THREAT,url"},
	{"<134> id=firewall sn=C0 fw=10.0.0.3 pri=6", "10.0.0.3|firewall|id=firewall sn=C0 fw=10.0.0.3 pri=6"},
	{`<30>device="SFW" device_name="XG" log_type="Content Filtering"`, `XG|Content Filtering|device="SFW" device_name="XG" log_type="Content Filtering"`},
	{"<30>2026:03:14-08:00:01 utm ulogd[4]: x", "utm|ulogd|x"},
	{"<134>Mar 14 08:00:01 filterlog[8]: 5,,,1", "|filterlog|5,,,1"},
	// MikroTik, UniFi and Meraki
	{"system,info,account user x", "|system|user x"},
	{"<30>Mar 14 08:00:01 gw dhcp,warning x", "gw|dhcp|x"},
	{"<30>Mar 14 08:00:01 U7PG2,0123456789ab,v1.2.3: hostapd[5]: x", "U7PG2,0123456789ab,v1.2.3|hostapd|x"},
	{"<30>Mar 14 08:00:01 hall 0123456789ab,U6-Lite-1.2.3+4: kernel: x", "hall|kernel|x"},
	{"<30>Mar 14 08:00:01 udm udm systemd[1]: x", "udm|systemd|x"},
	{"<134>1 1773475201.120000000 GW12 flows src=a", "GW12|flows|src=a"},
	// CEF and LEEF
	{"CEF:0|Acme|Wall|1|2|x|3|dvchost=fw", "fw|Wall|CEF:0|Acme|Wall|1|2|x|3|dvchost=fw"},
	{"<14>Mar 14 08:00:01 fw CEF: 0|Acme|Wall|1", "fw|Wall|CEF: 0|Acme|Wall|1"},
	{"<14>1 2026-03-14T08:00:01Z fw LEEF:1.0|Acme|Big Wall|1", "fw|Big Wall|LEEF:1.0|Acme|Big Wall|1"},
	// Texts that only resemble a header
	{"<14>2026-03-14 08:00:01,123 INFO pump: on", "||INFO pump: on"},
	{"<14>Mar 14 08:00:01 CRON: 5% done", "|CRON|5% done"},
	{"<14>Mar 14 08:00:01 2001:db8::1 a: x", "2001:db8::1|a|x"},
	{"<14>pump: 2026-03-14 08:00:01 on", "|pump|2026-03-14 08:00:01 on"},
	{"<14>we saw a %LINK-3-UPDOWN: x", "||we saw a %LINK-3-UPDOWN: x"},
}

func TestHostsAndApplicationsOfNetworkDevices(t *testing.T) {
	for _, s := range deviceSamples {
		f := newParser().parse([]byte(s[0]))
		if got := f.host + "|" + f.app + "|" + s[0][f.textStart:]; got != s[1] {
			t.Errorf("%q\n got %q\nwant %q", s[0], got, s[1])
		}
	}
}

func BenchmarkParse(b *testing.B) {
	for name, header := range map[string]string{
		"common": samples[0][0], "rsyslog": samples[1][0], "cisco": deviceSamples[0][0], "pairs": "<189>date=2026-03-14 devname=fg type=utm",
	} {
		b.Run(name, func(b *testing.B) {
			p, message := newParser(), []byte(header+" from 192.0.2.7, port 22: see /var/log/auth.log for the details of this event")
			for b.Loop() {
				p.parse(message)
			}
		})
	}
}
