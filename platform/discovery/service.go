package discovery

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/miekg/dns"
)

const (
	// packetServicesMax is the maximum number of services read from one packet. It is small because
	// a host announces only its own services.
	packetServicesMax = 16
	// textsMax is the maximum number of TXT entries kept per service. Each has at most 255 bytes.
	textsMax = 16
)

// Service is one service of one machine, as it is announced and found (DNS-SD, RFC 6763).
type Service struct {
	Kind      string            // such as "_cairn._tcp"
	Instance  string            // human-readable name, unique on the LAN; at most 63 bytes
	Port      int               // from 1 to 65535
	Addresses []netip.Addr      // the machine's addresses; link-local IPv6 includes the zone
	Text      map[string]string // key/value pairs of the TXT record
}

// domain returns the mDNS domain name of a service type or host.
func domain(kind string) string { return kind + ".local." }

// services returns the services described in a response. A service without address records gets the
// response's source address.
func services(m *dns.Msg, kind, zone string, from netip.Addr) []Service {
	var list []Service
	all := slices.Concat(m.Answer, m.Extra)
	for _, rr := range all {
		srv, ok := rr.(*dns.SRV)
		if !ok || srv.Hdr.Ttl == 0 || srv.Port == 0 || len(list) >= packetServicesMax {
			continue
		}
		instance, ok := instanceOf(srv.Hdr.Name, kind)
		if !ok {
			continue
		}
		s := Service{Kind: kind, Instance: instance, Port: int(srv.Port), Addresses: addresses(m, srv.Target, zone)}
		if len(s.Addresses) == 0 {
			s.Addresses = []netip.Addr{from}
		}
		for _, rr := range all {
			if txt, ok := rr.(*dns.TXT); ok && strings.EqualFold(txt.Hdr.Name, srv.Hdr.Name) {
				s.Text = textOf(txt.Txt)
				break
			}
		}
		list = append(list, s)
	}
	return list
}

// instances returns the instance names that a response lists for a service type.
func instances(m *dns.Msg, kind string) []string {
	var names []string
	for _, rr := range m.Answer {
		ptr, ok := rr.(*dns.PTR)
		if !ok || ptr.Hdr.Ttl == 0 || len(names) >= packetServicesMax {
			continue
		}
		if _, ok := instanceOf(ptr.Ptr, kind); ok {
			names = append(names, ptr.Ptr)
		}
	}
	return names
}

// instanceOf returns the unescaped first label of a service name. It returns false if the name is
// not an instance of the service type.
func instanceOf(name, kind string) (string, bool) {
	if !dns.IsSubDomain(domain(kind), name) || dns.CountLabel(name) != dns.CountLabel(domain(kind))+1 {
		return "", false
	}
	next, _ := dns.NextLabel(name, 0)
	return plain(name[:next-1])
}

// textOf parses the key=value entries of a TXT record (RFC 6763, section 6). It skips entries
// without a key.
func textOf(entries []string) map[string]string {
	text := map[string]string{}
	for _, e := range entries {
		e, ok := plain(e)
		key, value, _ := strings.Cut(e, "=")
		if _, twice := text[key]; ok && key != "" && !twice && len(text) < textsMax {
			text[key] = value
		}
	}
	return text
}

// plain undoes the escapes of package dns: \. is a dot, and \065 is an A. It returns false if the
// text has invalid UTF-8 or unprintable characters, which are unsafe in a terminal or a log.
func plain(escaped string) (string, bool) {
	b := make([]byte, 0, len(escaped))
	for i := 0; i < len(escaped); i++ {
		c := escaped[i]
		if c == '\\' && i+1 < len(escaped) {
			i++
			c = escaped[i]
			if i+2 < len(escaped) {
				if n, err := strconv.ParseUint(escaped[i:i+3], 10, 8); err == nil {
					c = byte(n)
					i += 2
				}
			}
		}
		b = append(b, c)
	}
	text := string(b)
	return text, utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) })
}
