package znode

import (
	"slices"
	"strconv"
	"strings"

	"cairn/engine/ensemble/jute"
)

// Permits reports whether acls grant the requester any of the permissions in perm
// (ZooKeeperServer.checkACL). An empty list permits everything, and an id with the scheme super is
// always permitted.
func Permits(acls []jute.ACL, perm int32, who Access) bool {
	if who.Internal || who.SkipACL || len(acls) == 0 {
		return true
	}
	for i := range who.IDs {
		if who.IDs[i].Scheme == jute.SchemeSuper {
			return true
		}
	}
	for i := range acls {
		if acls[i].Perms&perm == 0 {
			continue
		}
		id := &acls[i].ID
		if id.Scheme == jute.SchemeWorld && id.ID == "anyone" {
			return true
		}
		for j := range who.IDs {
			if who.IDs[j].Scheme == id.Scheme && matches(id.Scheme, who.IDs[j].ID, id.ID) {
				return true
			}
		}
	}
	return false
}

// matches implements AuthenticationProvider.matches for the schemes that an ACL can use.
func matches(scheme, id, expression string) bool {
	switch scheme {
	case jute.SchemeDigest, jute.SchemeX509:
		return id == expression
	case jute.SchemeSASL:
		return id == expression || id == "super"
	case jute.SchemeIP:
		return matchIP(id, expression)
	}
	return false
}

// permits checks a znode's ACL against the credentials of the current entry, and caches the results
// for long ACL lists. Caching is safe because all ops of an entry have the same credentials, and no
// list is freed, and its id reused, during an entry. Without the cache, a multi would take time
// proportional to its number of ops times the list's length.
func (x *txn) permits(id nodeID, perm int32) bool {
	if x.acc.cached == nil && len(x.e.Ops) > 1 {
		x.acc = x.acc.Remembering()
	}
	return x.t.permits(id, perm, x.acc)
}

// permits checks a znode's ACL. If the credentials carry a cache of earlier results (see
// Access.Remembering), it uses that cache.
func (t *Tree) permits(id nodeID, perm int32, who Access) bool {
	acl := t.node(id).acl
	list := t.acls.list(acl)
	if who.cached == nil || len(list) <= aclShort {
		return Permits(list, perm, who)
	}
	check := aclCheck{acl, perm}
	permitted, known := who.cached[check]
	if !known {
		permitted = Permits(list, perm, who)
		who.cached[check] = permitted
	}
	return permitted
}

// aclShort is the list length up to which rescanning an ACL list is about as cheap as caching the
// result.
const aclShort = 8

// aclCheck is the key of a cached permission check.
type aclCheck struct {
	acl  aclID
	perm int32
}

// fixACL validates and normalizes an ACL list like PrepRequestProcessor.fixupACL: it removes
// duplicates, and expands the "auth" scheme to the connection's authenticated ids. An internal
// write without an ACL list gets a world-readable list.
func (x *txn) fixACL(acls []jute.ACL) ([]jute.ACL, jute.Code) {
	if x.acc.Internal && len(acls) == 0 {
		return jute.ReadACL(), jute.OK
	}
	if len(acls) == 0 {
		return nil, jute.InvalidACL
	}
	if len(acls) == 1 && acls[0].ID == jute.AnyoneID() {
		return acls, jute.OK
	}
	fixed := make([]jute.ACL, 0, len(acls))
	expanded, first := 0, firsts(acls)
	for i, a := range acls {
		if !first(i) {
			continue
		}
		switch a.ID.Scheme {
		case jute.SchemeAuth:
			n := len(fixed)
			for _, id := range x.e.Auth {
				if x.authenticates(id.Scheme) {
					if expanded += aclSize(&id); expanded > aclExpandedMax {
						return nil, jute.InvalidACL
					}
					fixed = append(fixed, jute.ACL{Perms: a.Perms, ID: id})
				}
			}
			if len(fixed) == n {
				return nil, jute.InvalidACL
			}
		default:
			if !x.validID(a.ID) {
				return nil, jute.InvalidACL
			}
			fixed = append(fixed, a)
		}
	}
	return fixed, jute.OK
}

// firsts returns a function that reports whether acls[i] is the first occurrence of that ACL. The
// function must be called with ascending i. For long lists it uses a hash set, because the client
// controls the length and pairwise comparison is quadratic.
func firsts(acls []jute.ACL) func(i int) bool {
	if len(acls) <= aclShort {
		return func(i int) bool { return !slices.Contains(acls[:i], acls[i]) }
	}
	seen := make(map[jute.ACL]struct{}, len(acls))
	return func(i int) bool {
		n := len(seen)
		seen[acls[i]] = struct{}{}
		return len(seen) > n
	}
}

// aclExpandedMax limits the encoded size of an ACL list after the "auth" scheme has been expanded.
// Each "auth" ACL expands to all ids of the connection, and the result must still fit in a snapshot
// and in a response. ZooKeeper has the same limit, because its transaction must fit in
// jute.maxbuffer.
const aclExpandedMax = jute.MaxBufferDefault

// aclSize returns the encoded size of an ACL with this id.
func aclSize(id *jute.ID) int { return 12 + len(id.Scheme) + len(id.ID) }

// authenticates reports whether a scheme proves a client's identity (ZooKeeper's isAuthenticated).
// The "ip" scheme does not.
func (x *txn) authenticates(scheme string) bool {
	switch scheme {
	case jute.SchemeDigest:
		return true
	case jute.SchemeSASL:
		return x.e.has(FlagSASL)
	case jute.SchemeX509:
		return x.e.has(FlagX509)
	}
	return false
}

// validID reports whether an ACL id is well-formed and its scheme is enabled, like isValid in
// ZooKeeper's authentication providers.
func (x *txn) validID(id jute.ID) bool {
	switch id.Scheme {
	case jute.SchemeWorld:
		return id.ID == "anyone"
	case jute.SchemeDigest:
		return digestParts(id.ID) == 2
	case jute.SchemeIP:
		_, _, ok := parseIPExpression(id.ID)
		return ok
	case jute.SchemeSASL:
		return x.e.has(FlagSASL) && id.ID != ""
	case jute.SchemeX509:
		return x.e.has(FlagX509) && strings.Contains(id.ID, "=")
	}
	return false
}

// digestParts counts the colon-separated parts of a digest id like Java's String.split, which drops
// trailing empty parts.
func digestParts(id string) int {
	if id == "" {
		return 1
	}
	id = strings.TrimRight(id, ":")
	if id == "" {
		return 0
	}
	return strings.Count(id, ":") + 1
}

// matchIP reports whether a client's IP address (id) is in the network that the expression
// describes (IPAuthenticationProvider.matches). IPv4 and IPv6 never match each other. The server
// passes IPv4 clients as IPv4 addresses, even if they connected through an IPv6 socket.
func matchIP(id, expression string) bool {
	network, bits, ok := parseIPExpression(expression)
	if !ok {
		return false
	}
	address, ok := parseIP(id)
	if !ok || len(address) != len(network) {
		return false
	}
	for i := range address {
		mask := byte(0xff)
		if keep := bits - 8*i; keep <= 0 {
			break
		} else if keep < 8 {
			mask <<= 8 - keep
		}
		if (address[i]^network[i])&mask != 0 {
			return false
		}
	}
	return true
}

// parseIPExpression parses "address" or "address/bits".
func parseIPExpression(s string) (address []byte, bits int, ok bool) {
	text, length, prefixed := strings.Cut(s, "/")
	address, ok = parseIP(text)
	if !ok {
		return nil, 0, false
	}
	bits = 8 * len(address)
	if prefixed {
		n, err := strconv.Atoi(length)
		if err != nil || n < 0 || n > bits {
			return nil, 0, false
		}
		bits = n
	}
	return address, bits, true
}

// parseIP parses an address as ZooKeeper does: four decimal bytes, or eight hexadecimal groups with
// at most one "::". Go's parser is not used because it accepts zones and embedded IPv4 addresses,
// which ZooKeeper rejects.
func parseIP(s string) ([]byte, bool) {
	if strings.Contains(s, ":") {
		return parseIPv6(s)
	}
	parts := strings.Split(s, ".")
	if len(parts) != 4 {
		return nil, false
	}
	address := make([]byte, 4)
	for i, part := range parts {
		v, err := strconv.Atoi(part)
		if err != nil || v < 0 || v > 255 {
			return nil, false
		}
		address[i] = byte(v)
	}
	return address, true
}

func parseIPv6(s string) ([]byte, bool) {
	head, tail, compressed := strings.Cut(s, "::")
	if compressed && strings.Contains(tail, "::") {
		return nil, false
	}
	groups := func(s string) []string {
		if s == "" {
			return nil
		}
		return strings.Split(s, ":")
	}
	front, back := groups(head), groups(tail)
	if n := len(front) + len(back); (compressed && n >= 8) || (!compressed && n != 8) {
		return nil, false
	}
	address := make([]byte, 16)
	put := func(at int, groups []string) bool {
		for _, g := range groups {
			v, err := strconv.ParseUint(g, 16, 16)
			if err != nil || len(g) > 4 {
				return false
			}
			address[at], address[at+1] = byte(v>>8), byte(v)
			at += 2
		}
		return true
	}
	if !put(0, front) || !put(16-2*len(back), back) {
		return nil, false
	}
	return address, true
}

// MaskACL returns a copy of acls with the password hashes of digest ids replaced by "x", for
// readers without the ADMIN permission (FinalRequestProcessor, getACL).
func MaskACL(acls []jute.ACL) []jute.ACL {
	masked := slices.Clone(acls)
	for i := range masked {
		if id := &masked[i].ID; id.Scheme == jute.SchemeDigest {
			if user, _, ok := strings.Cut(id.ID, ":"); ok {
				id.ID = user + ":x"
			}
		}
	}
	return masked
}
