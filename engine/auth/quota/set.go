package quota

import (
	"crypto/sha256"
	"iter"
	"net/netip"
	"strings"

	"cairn/engine/base/ordered"
)

// Set is an immutable set of all quotas of a cluster. The zero Set is empty.
type Set struct {
	rates ordered.Map[Rates]
	// addresses has the quotas of IP addresses again, because an IPv6 address has many spellings. A
	// key is the canonical form, a space and the entity's name.
	addresses ordered.Map[Rates]
}

// With returns the set with an entity's quotas replaced by rates. Empty rates remove the entity.
func (s Set) With(e Entity, rates Rates) Set {
	s.rates = replace(s.rates, e.Key(), rates)
	if addr, err := netip.ParseAddr(e.IP.Name); err == nil {
		s.addresses = replace(s.addresses, canonical(addr)+" "+e.IP.Name, rates)
	}
	return s
}

func replace(m ordered.Map[Rates], key string, rates Rates) ordered.Map[Rates] {
	if len(rates) == 0 {
		return m.Without(key)
	}
	return m.Put(key, rates)
}

func canonical(addr netip.Addr) string { return addr.Unmap().WithZone("").String() }

// Len is the number of entities with a quota.
func (s Set) Len() int { return s.rates.Len() }

// Same reports whether s and o are copies of the same Set value, with no change in between. It
// compares identity, not contents.
func (s Set) Same(o Set) bool { return s.rates.Same(o.rates) }

// Of returns the quotas set on exactly this entity, without falling back to defaults.
func (s Set) Of(e Entity) Rates {
	rates, _ := s.rates.Get(e.Key())
	return rates
}

// All yields the entities and their quotas.
func (s Set) All() iter.Seq2[Entity, Rates] {
	return func(yield func(Entity, Rates) bool) {
		for key, rates := range s.rates.All("") {
			if e, ok := ParseKey(key); ok && !yield(e, rates) {
				return
			}
		}
	}
}

// Limit is the quota that applies to a client. Clients whose limits have the same Key share one
// quota.
type Limit struct {
	Rate float64 // 0 means unlimited
	Key  string
}

// keyMax is the maximum size of Limit.Key, in bytes. The limit is needed because the key contains
// the client id, which a client can make very long.
const keyMax = 256

// For returns the quota for a user and client id. The first entity in Kafka's order of precedence
// that has a quota of this kind applies (ClientQuotaManager.DefaultQuotaCallback). A default quota
// applies to each user or client id separately.
func (s Set) For(k Kind, user, client string) Limit {
	if s.Len() == 0 {
		return Limit{}
	}
	u, c := Named(user), Named(client)
	for _, e := range [...]Entity{
		{User: u, Client: c}, {User: u, Client: Default}, {User: u},
		{User: Default, Client: c}, {User: Default, Client: Default}, {User: Default},
		{Client: c}, {Client: Default},
	} {
		rate, ok := s.Of(e)[k]
		if !ok {
			continue
		}
		if e.User.Is {
			e.User = u
		}
		if e.Client.Is {
			e.Client = c
		}
		return Limit{Rate: rate, Key: short(Names[k] + " " + e.Key())}
	}
	return Limit{}
}

// short returns key, or its hash if key is longer than keyMax.
func short(key string) string {
	if len(key) <= keyMax {
		return key
	}
	sum := sha256.Sum256([]byte(key))
	return string(sum[:])
}

// ForAddress returns the connection creation rate limit for an IP address. If several spellings of
// the address have a quota, the canonical one takes precedence.
func (s Set) ForAddress(from netip.Addr) Limit {
	if s.Len() == 0 {
		return Limit{}
	}
	own := Entity{IP: Named(canonical(from))}
	rate, ok := s.Of(own)[Connections]
	for key, rates := range s.addresses.All(own.IP.Name + " ") {
		if ok || !strings.HasPrefix(key, own.IP.Name+" ") {
			break
		}
		rate, ok = rates[Connections]
	}
	if !ok {
		rate = s.Of(Entity{IP: Default})[Connections]
	}
	return Limit{Rate: rate, Key: Names[Connections] + " " + own.Key()}
}
