package discovery

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/hashicorp/mdns"
	"github.com/miekg/dns"
)

// serviceTypes is the name that lists the types of services on a link (RFC 6763, section 9).
const serviceTypes = "_services._dns-sd._udp.local."

// zone holds the DNS records that this machine announces on one link, grouped into record sets. No
// record set is empty. A zone is immutable once it is built.
type zone map[setKey][]dns.RR

// setKey identifies the records of one name and type.
type setKey struct {
	name string // in lower case
	kind uint16
}

func keyFor(name string, kind uint16) setKey { return setKey{strings.ToLower(name), kind} }

// shared reports whether other hosts have records of this name and type too.
func (k setKey) shared() bool { return k.kind == dns.TypePTR }

func (k setKey) compare(o setKey) int {
	return cmp.Or(cmp.Compare(k.name, o.name), cmp.Compare(k.kind, o.kind))
}

// recordTypes are the types that a zone has besides NSEC, in ascending order.
var recordTypes = []uint16{dns.TypeA, dns.TypePTR, dns.TypeTXT, dns.TypeAAAA, dns.TypeSRV}

// newZone builds the DNS records of a host and its services, for one network link. The last two
// arguments are the host's addresses on that link and on all links. They are used for a service
// that has no addresses of its own: the link's addresses become its A and AAAA records (RFC 6762,
// section 6.2), and all addresses go into its TXT record.
func newZone(host string, services []Service, link, machine []netip.Addr) zone {
	z := zone{}
	for i, s := range services {
		target, here, all := host, link, machine
		if s.Addresses != nil {
			here, all = s.Addresses, s.Addresses
		}
		// a service with different addresses needs its own host name
		if !slices.Equal(s.Addresses, services[0].Addresses) {
			target = strings.Replace(host, ".", fmt.Sprintf("-%d.", i), 1)
		}
		for _, rr := range s.records(target, here, all) {
			if key := keyFor(rr.Header().Name, rr.Header().Rrtype); !holds(z[key], rr) {
				z[key] = append(z[key], rr)
			}
		}
	}
	for _, key := range sortedKeys(z) {
		if !key.shared() {
			z.addNSEC(z[key][0].Header())
		}
	}
	return z
}

// addAlias gives another name the addresses of the host.
func (z zone) addAlias(alias, host string) {
	if z[keyFor(alias, dns.TypeNSEC)] != nil {
		return
	}
	for _, key := range z.present(host, dns.TypeA, dns.TypeAAAA) {
		for _, rr := range z[key] {
			rr = dns.Copy(rr)
			rr.Header().Name = alias
			z[keyFor(alias, key.kind)] = append(z[keyFor(alias, key.kind)], rr)
			z.addNSEC(rr.Header())
		}
	}
}

// addNSEC adds an NSEC record, which lists the record types that a name has. It serves as the
// negative response to queries for any other type; without it, a resolver would wait until its
// timeout (RFC 6762, section 6.1).
func (z zone) addNSEC(of *dns.RR_Header) {
	nsec := &dns.NSEC{Hdr: dns.RR_Header{Name: of.Name, Rrtype: dns.TypeNSEC, Class: dns.ClassINET, Ttl: of.Ttl}, NextDomain: of.Name}
	for _, key := range z.present(of.Name, recordTypes...) {
		nsec.TypeBitMap = append(nsec.TypeBitMap, key.kind)
	}
	z[keyFor(of.Name, dns.TypeNSEC)] = []dns.RR{nsec}
}

// match returns the record sets that answer a question.
func (z zone) match(q dns.Question) []setKey {
	if class := q.Qclass &^ topBit; class != dns.ClassINET && class != dns.ClassANY {
		return nil
	}
	if q.Qtype == dns.TypeANY {
		return z.present(q.Name, recordTypes...)
	}
	if keys := z.present(q.Name, q.Qtype); keys != nil {
		return keys
	}
	return z.present(q.Name, dns.TypeNSEC)
}

// withAdditional appends the keys of the additional records, which a querier would otherwise ask
// for next (RFC 6763, section 12).
func (z zone) withAdditional(keys []setKey) []setKey {
	keys = slices.Clone(keys)
	for i := 0; i < len(keys); i++ { // the slice grows during the loop, at most to the size of the zone
		for _, rr := range z[keys[i]] {
			var more []setKey
			switch rr := rr.(type) {
			case *dns.PTR:
				more = z.present(rr.Ptr, dns.TypeSRV)
			case *dns.SRV:
				more = append(z.present(rr.Hdr.Name, dns.TypeTXT), z.present(rr.Target, dns.TypeA, dns.TypeAAAA)...)
			case *dns.A, *dns.AAAA:
				more = z.present(rr.Header().Name, dns.TypeA, dns.TypeAAAA)
			}
			for _, key := range more {
				if !slices.Contains(keys, key) {
					keys = append(keys, key)
				}
			}
		}
	}
	return keys
}

// present returns the keys of the record sets that exist for a name, among the given record types.
func (z zone) present(name string, kinds ...uint16) (keys []setKey) {
	for _, kind := range kinds {
		if key := keyFor(name, kind); z[key] != nil {
			keys = append(keys, key)
		}
	}
	return keys
}

func holds(set []dns.RR, rr dns.RR) bool {
	return slices.ContainsFunc(set, func(o dns.RR) bool { return dns.IsDuplicate(o, rr) })
}

// check validates all fields of a service except its addresses.
func (s Service) check() error {
	switch labels, ok := dns.IsDomainName(s.Kind); {
	case !ok || labels != 2:
		return fmt.Errorf("invalid service type %q: expected two labels, as in _cairn._tcp", s.Kind)
	case s.Instance == "" || len(s.Instance) > 63:
		return fmt.Errorf("the name of a %s service must be 1 to 63 bytes long, got %q", s.Kind, s.Instance)
	case s.Port < 1 || s.Port > 65535:
		return fmt.Errorf("the port of a %s service must be between 1 and 65535, got %d", s.Kind, s.Port)
	}
	return nil
}

// records returns the DNS-SD records of a service on host. The first address list becomes the A and
// AAAA records, and the second goes into the TXT record. It returns nil if the first list is empty.
func (s Service) records(host string, here, all []netip.Addr) []dns.RR {
	if len(here) == 0 {
		return nil // without addresses, hashicorp/mdns would look the host up in DNS
	}
	var ips []net.IP
	for _, a := range here {
		ips = append(ips, a.AsSlice())
	}
	var texts []string
	for _, a := range all {
		texts = append(texts, a.WithZone("").String())
	}
	text := []string{entry("addresses", strings.Join(texts, " "))}
	for key, value := range s.Text {
		text = append(text, entry(key, value))
	}
	slices.Sort(text)
	m, err := mdns.NewMDNSService(label(s.Instance), s.Kind, "local.", host, s.Port, ips, text)
	if err != nil {
		return nil // unreachable: Service.check has already validated the service
	}
	return append(m.Records(dns.Question{Name: domain(s.Kind), Qtype: dns.TypePTR}), m.Records(dns.Question{Name: serviceTypes, Qtype: dns.TypePTR})...)
}

// label escapes a DNS label of at most 63 bytes in the same way as package dns does when it parses
// a packet.
func label(text string) string {
	wire := append([]byte{byte(len(text))}, text...)
	escaped, _, _ := dns.UnpackDomainName(append(wire, 0), 0)
	return strings.TrimSuffix(escaped, ".")
}

// entry formats a TXT entry, truncated to the maximum of 255 bytes and escaped for package dns.
func entry(key, value string) string {
	text := key + "=" + value
	return strings.ReplaceAll(text[:min(len(text), 255)], `\`, `\\`)
}

// reachable returns up to addressesMax of this machine's non-loopback addresses.
func reachable() []netip.Addr {
	own := slices.DeleteFunc(OwnAddresses(), netip.Addr.IsLoopback)
	return own[:min(len(own), addressesMax)]
}
