package acl

import (
	"encoding/binary"
	"iter"
	"net/netip"
	"slices"
	"strconv"

	"cairn/engine/base/ordered"
)

// Config holds the authorizer's settings.
type Config struct {
	// SuperUsers are principals that may do everything, such as User:anna (super.users).
	SuperUsers []string
	// AllowIfNone allows any operation on a resource that has no ACLs
	// (allow.everyone.if.no.acl.found).
	AllowIfNone bool
}

// Client is the principal and host to authorize. It holds precomputed keys for ACL lookups, so
// callers should create a Client once and reuse it.
type Client struct {
	Principal, Host string
	// Super marks a super user, who may do everything.
	Super bool

	allowIfNone bool
	keys        [4]string // the four combinations of exact or wildcard principal and exact or wildcard host
}

// Client returns the Client for a principal that connects from addr.
func (c *Config) Client(principal string, addr netip.Addr) Client {
	host := HostOf(addr)
	return Client{
		Principal: principal, Host: host, Super: slices.Contains(c.SuperUsers, principal), allowIfNone: c.AllowIfNone,
		keys: [4]string{
			keyOf(principal, host), keyOf(principal, Wildcard), keyOf(UserPrefix+Wildcard, host), keyOf(UserPrefix+Wildcard, Wildcard),
		},
	}
}

// HostOf formats an address as Java's InetAddress.getHostAddress does, because ACL hosts are
// compared as strings. IPv6 addresses are not abbreviated: ::1 is 0:0:0:0:0:0:0:1.
func HostOf(addr netip.Addr) string {
	if addr = addr.Unmap(); !addr.Is6() {
		return addr.String()
	}
	b, all := make([]byte, 0, 40), addr.As16()
	for i := 0; i < len(all); i += 2 {
		if i > 0 {
			b = append(b, ':')
		}
		b = strconv.AppendUint(b, uint64(binary.BigEndian.Uint16(all[i:])), 16)
	}
	if addr.Zone() != "" {
		b = append(append(b, '%'), addr.Zone()...)
	}
	return string(b)
}

// Verdict is an authorization decision together with its reason.
type Verdict uint8

// The verdicts.
const (
	DeniedByDefault Verdict = iota
	DeniedByACL
	AllowedByDefault
	AllowedByACL
	AllowedAsSuper
)

// Allowed reports whether the operation is allowed.
func (v Verdict) Allowed() bool { return v >= AllowedByDefault }

func (v Verdict) String() string {
	return [...]string{"no ACL allows it", "an ACL denies it", "the resource has no ACLs", "an ACL allows it", "the client is a super user"}[v]
}

// Authorize authorizes an operation on the named resource (StandardAuthorizerData.findAclRule). A
// DENY ACL takes precedence over all ALLOW ACLs.
func (s *Set) Authorize(c *Client, o Operation, t ResourceType, name string) Verdict {
	if c.Super {
		return AllowedAsSuper
	}
	found, allowed := false, false
	for clients := range s.patternsFor(t, name) {
		if clients.Len() == 0 {
			continue
		}
		found = true
		r := c.rightsOf(clients)
		if r.denied&(1<<o|1<<All) != 0 {
			return DeniedByACL
		}
		allowed = allowed || r.allowed&allowing(o) != 0
	}
	switch {
	case allowed:
		return AllowedByACL
	case !found && c.allowIfNone:
		return AllowedByDefault
	}
	return DeniedByDefault
}

// Operations takes a bit set of operations and returns the subset that the client may perform on
// the named resource.
func (s *Set) Operations(c *Client, all int32, t ResourceType, name string) int32 {
	for o := All; o <= TwoPhaseCommit; o++ {
		if all&(1<<o) != 0 && !s.Authorize(c, o, t, name).Allowed() {
			all &^= 1 << o
		}
	}
	return all
}

// allowing returns the bit set of operations that imply o: an ALLOW ACL for any of them also allows
// o (Kafka's IMPLIES_DESCRIBE and IMPLIES_DESCRIBE_CONFIGS). DENY ACLs have no such implications.
func allowing(o Operation) uint32 {
	switch o {
	case Describe:
		return 1<<All | 1<<Describe | 1<<Read | 1<<Write | 1<<Delete | 1<<Alter
	case DescribeConfigs:
		return 1<<All | 1<<DescribeConfigs | 1<<AlterConfigs
	}
	return 1<<All | 1<<o
}

// rightsOf returns the operations that the ACLs of one resource pattern allow and deny to the
// client. ACLs with a wildcard principal or host count too.
func (c *Client) rightsOf(clients ordered.Map[rights]) (sum rights) {
	for _, key := range c.keys {
		if r, ok := clients.Get(key); ok {
			sum.allowed |= r.allowed
			sum.denied |= r.denied
		}
	}
	return sum
}

// patternsFor yields the ACLs of each resource pattern that applies to a resource name: the
// wildcard, the literal name, and every prefix of the name.
func (s *Set) patternsFor(t ResourceType, name string) iter.Seq[ordered.Map[rights]] {
	return func(yield func(ordered.Map[rights]) bool) {
		if p, ok := s.types[t].Get(Wildcard); ok && !yield(p.literal) {
			return
		}
		if p, ok := s.types[t].Get(name); ok && !yield(p.literal) {
			return
		}
		for p := range s.prefixesOf(t, name) {
			if !yield(p) {
				return
			}
		}
	}
}

// prefixesOf yields the ACLs of each PREFIXED resource pattern that matches a resource name,
// longest prefix first.
//
// Each step finds the greatest pattern that sorts at or before the name. If that pattern is a
// prefix of the name, it is a match. If not, any remaining match must be a prefix of what the
// pattern and the name have in common. In both cases the search continues with a shortened name.
func (s *Set) prefixesOf(t ResourceType, name string) iter.Seq[ordered.Map[rights]] {
	return func(yield func(ordered.Map[rights]) bool) {
		for {
			found, p, ok := s.types[t].AtMost(name)
			if !ok {
				return
			}
			n := 0
			for n < len(found) && n < len(name) && found[n] == name[n] {
				n++
			}
			if n == len(found) {
				if !yield(p.prefixed) {
					return
				}
				n--
			}
			name = name[:n]
		}
	}
}

// AuthorizeAny reports whether the client may perform an operation on at least one resource of a
// type (Authorizer.authorizeByResourceType). A negative result can require a scan of all ACLs of
// that type.
func (s *Set) AuthorizeAny(c *Client, o Operation, t ResourceType) bool {
	// Like Kafka, first authorize a dummy resource name, which succeeds for a super user.
	if s.Authorize(c, o, t, "hardcode").Allowed() {
		return true
	}
	mask := uint32(1<<o | 1<<All)
	if all, _ := s.types[t].Get(Wildcard); c.rightsOf(all.literal).denied&mask != 0 {
		return false
	}
	for name, p := range s.types[t].All("") {
		literal, prefixed := c.rightsOf(p.literal), c.rightsOf(p.prefixed)
		if literal.allowed&mask != 0 && (name == Wildcard || literal.denied&mask == 0 && !s.deniedFrom(c, mask, t, name)) ||
			prefixed.allowed&mask != 0 && !s.deniedFrom(c, mask, t, name) {
			return true
		}
	}
	return false
}

// deniedFrom reports whether a DENY ACL on a prefix of the resource name denies the client any of
// the operations in mask.
func (s *Set) deniedFrom(c *Client, mask uint32, t ResourceType, name string) bool {
	for p := range s.prefixesOf(t, name) {
		if c.rightsOf(p).denied&mask != 0 {
			return true
		}
	}
	return false
}
