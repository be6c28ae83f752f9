package acl

import (
	"encoding/binary"
	"iter"
	"math/bits"

	"cairn/engine/base/ordered"
)

// Set is an immutable set of ACLs. Each change returns a new Set that shares its unchanged parts
// with the old Set. The zero Set is empty.
//
// Each resource pattern maps a principal and host to two bit sets: the allowed and the denied
// operations. An authorization therefore costs a few lookups, whether a topic has one ACL or ten
// thousand.
type Set struct {
	types [UserResource + 1]ordered.Map[pattern] // keyed by resource name
	len   int
}

// pattern holds the LITERAL and the PREFIXED ACLs of one resource name, each keyed by principal and
// host (see keyOf).
type pattern struct{ literal, prefixed ordered.Map[rights] }

// rights holds the allowed and the denied operations as bit sets.
type rights struct{ allowed, denied uint32 }

// keyOf encodes a principal and host as the map key under which a resource pattern stores their
// ACLs.
func keyOf(principal, host string) string {
	b := make([]byte, 0, 2+len(host)+len(principal))
	return string(append(append(binary.AppendUvarint(b, uint64(len(host))), host...), principal...))
}

func ofKey(key string) (principal, host string) {
	// the varint takes at most 2 bytes, because the host's length is at most textMax
	n, head := binary.Uvarint([]byte(key[:min(len(key), 2)]))
	return key[head+int(n):], key[head : head+int(n)]
}

// Len is the number of ACLs.
func (s *Set) Len() int { return s.len }

// Has reports whether the set contains the ACL.
func (s *Set) Has(b Binding) bool {
	p, _ := s.types[b.Type].Get(b.Name)
	r, _ := p.of(b.Pattern).Get(keyOf(b.Principal, b.Host))
	return *r.of(b.Permission)&(1<<b.Operation) != 0
}

func (p *pattern) of(t PatternType) *ordered.Map[rights] {
	if t == Prefixed {
		return &p.prefixed
	}
	return &p.literal
}

func (r *rights) of(p Permission) *uint32 {
	if p == Deny {
		return &r.denied
	}
	return &r.allowed
}

// With returns the set with an ACL added. The ACL must be valid (see Binding.Fault).
func (s Set) With(b Binding) Set { return s.change(b, true) }

// Without returns the set with an ACL removed.
func (s Set) Without(b Binding) Set { return s.change(b, false) }

func (s Set) change(b Binding, there bool) Set {
	if s.Has(b) == there {
		return s
	}
	p, _ := s.types[b.Type].Get(b.Name)
	clients, key := p.of(b.Pattern), keyOf(b.Principal, b.Host)
	r, _ := clients.Get(key)
	*r.of(b.Permission) ^= 1 << b.Operation
	if r == (rights{}) {
		*clients = clients.Without(key)
	} else {
		*clients = clients.Put(key, r)
	}
	if p.literal.Len()+p.prefixed.Len() == 0 {
		s.types[b.Type] = s.types[b.Type].Without(b.Name)
	} else {
		s.types[b.Type] = s.types[b.Type].Put(b.Name, p)
	}
	if s.len--; there {
		s.len += 2
	}
	return s
}

// Matching yields the ACLs that a filter selects, ordered by resource type and then by name.
func (s *Set) Matching(f Filter) iter.Seq[Binding] {
	return func(yield func(Binding) bool) {
		from, one := "", f.Name != nil && f.Pattern != Match
		if one {
			from = *f.Name
		}
		for t := range s.types {
			for name, p := range s.types[t].All(from) {
				if one && name != from {
					break
				}
				for _, kind := range [...]PatternType{Literal, Prefixed} {
					if f.matchesPattern(ResourceType(t), kind, name) && !p.each(Binding{Type: ResourceType(t), Pattern: kind, Name: name}, f, yield) {
						return
					}
				}
			}
		}
	}
}

// each yields the ACLs that match the filter f and have the resource type, pattern type and name
// given in b. It returns false if yield stops the iteration.
func (p *pattern) each(b Binding, f Filter, yield func(Binding) bool) bool {
	for key, r := range p.of(b.Pattern).All("") {
		if b.Principal, b.Host = ofKey(key); !f.matchesClient(b.Principal, b.Host) {
			continue
		}
		for _, b.Permission = range [...]Permission{Deny, Allow} {
			for left := *r.of(b.Permission); left != 0; left &= left - 1 {
				b.Operation = Operation(bits.TrailingZeros32(left))
				if f.Matches(b) && !yield(b) {
					return false
				}
			}
		}
	}
	return true
}
