package discovery

import (
	"maps"
	"slices"
	"time"

	"github.com/miekg/dns"
)

// Timing and limits of mDNS responses. Section numbers refer to RFC 6762.
const (
	// multicastPause is the least time between two multicasts of a record on a link (section 6).
	multicastPause = time.Second
	// If other hosts may answer the same query, the response is delayed by sharedDelay plus a
	// random time below jitterMax (RFC 6762, section 6). For a truncated query, truncatedDelay
	// replaces sharedDelay (section 7.2).
	sharedDelay    = 20 * time.Millisecond
	truncatedDelay = 400 * time.Millisecond
	jitterMax      = 100 * time.Millisecond
	// announcements is how many times a new record is multicast unsolicited (RFC 6762, section
	// 8.3).
	announcements = 2
	// legacyTTL is the largest TTL, in seconds, in a response to a legacy query: a query whose
	// source port is not 5353 (RFC 6762, section 6.7).
	legacyTTL = 10
	// responsesMax is the maximum number of unicast responses per second. The limit exists because
	// source addresses can be forged.
	responsesMax = 200
	// responseBytesMax is the size above which a response is split. It fits into an Ethernet frame,
	// even with IPv6 (RFC 6762, section 17).
	responseBytesMax = 1400
	// topBit is the highest bit of the DNS class field. In a question it requests a unicast
	// response (RFC 6762, section 5.4). In a record it is the cache-flush bit (section 10.2).
	topBit = 1 << 15
)

// responder decides which mDNS responses to send on one link, and when. It does no I/O: the caller
// passes the time and sends the messages. The zero value has no records.
//
// The responder does not probe for name conflicts (RFC 6762, section 8.1). Its names are derived
// from the machine's key, and are assumed to be unique.
type responder struct {
	zone          zone
	sent          map[setKey]time.Time // when each record set of the zone was last multicast
	pending       map[setKey]pending   // scheduled multicasts, only of record sets that are in the zone
	second        time.Time            // start of the current one-second window of the unicast rate limit
	responseCount int
}

// pending is a scheduled multicast of a record set: when it is due, and how many times it is
// repeated afterwards.
type pending struct {
	at      time.Time
	repeats int
}

// query is a received message.
type query struct {
	*dns.Msg
	legacy bool          // its source port is not 5353 (section 6.7)
	onLink bool          // its source address is on the local link
	jitter time.Duration // random, below jitterMax
}

// set replaces the zone and schedules announcements of the changed records. It returns goodbye
// messages for the removed records (RFC 6762, section 10.1), which the caller must multicast now.
func (r *responder) set(z zone, now time.Time) []*dns.Msg {
	if r.sent == nil {
		r.sent, r.pending = map[setKey]time.Time{}, map[setKey]pending{}
	}
	old := r.zone
	r.zone = z
	goodbye := response()
	for _, key := range sortedKeys(old) {
		if z[key] == nil {
			delete(r.sent, key)
			delete(r.pending, key)
		}
		// A goodbye (a record with TTL 0) removes a record from other hosts' caches. Three kinds of
		// records need none:
		//
		//   - Records of a unique record set that still exists. The cache-flush bit of the new set
		//     replaces them.
		//   - The list of service types, which is shared with other hosts.
		//   - NSEC records, which are never announced.
		if z[key] != nil && !key.shared() || key.name == serviceTypes || key.kind == dns.TypeNSEC {
			continue
		}
		for _, rr := range old[key] {
			if !holds(z[key], rr) {
				rr = dns.Copy(rr)
				rr.Header().Ttl = 0
				goodbye.Answer = append(goodbye.Answer, rr)
			}
		}
	}
	for key, set := range z {
		if key.kind != dns.TypeNSEC && !slices.EqualFunc(set, old[key], dns.IsDuplicate) {
			r.schedule(key, now, announcements-1)
		}
	}
	if len(goodbye.Answer) == 0 {
		return nil
	}
	return []*dns.Msg{goodbye}
}

// receive handles a query. It returns the unicast responses to send now, and schedules the
// multicast ones.
func (r *responder) receive(q query, now time.Time) []*dns.Msg {
	if q.Response || q.Opcode != dns.OpcodeQuery || q.Rcode != dns.RcodeSuccess { // RFC 6762, section 18
		return nil
	}
	var unicast []setKey
	for _, question := range q.Question {
		for _, key := range r.zone.match(question) {
			switch {
			case r.known(key, q.Answer):
			case q.legacy, question.Qclass&topBit != 0 && q.onLink && r.fresh(key, now):
				if !slices.Contains(unicast, key) {
					unicast = append(unicast, key)
				}
			case q.Truncated:
				r.schedule(key, now.Add(truncatedDelay+q.jitter), 0)
			case key.shared() || len(q.Question) > 1: // RFC 6762, section 6.3
				r.schedule(key, now.Add(sharedDelay+q.jitter), 0)
			default:
				r.schedule(key, now, 0)
			}
		}
	}
	if len(unicast) == 0 || !q.onLink || !r.allow(now) {
		return nil
	}
	if q.legacy {
		return []*dns.Msg{r.legacyResponse(q, unicast)}
	}
	all := r.responses(unicast)
	for _, m := range all {
		m.Id = q.Id // RFC 6762, section 18.1
	}
	return all
}

// due returns the messages to multicast now, and the time at which more messages are due. That time
// is zero if nothing is scheduled.
func (r *responder) due(now time.Time) (messages []*dns.Msg, next time.Time) {
	var keys []setKey
	for _, key := range sortedKeys(r.pending) {
		p := r.pending[key]
		if !p.at.After(now) {
			keys, r.sent[key] = append(keys, key), now
			delete(r.pending, key)
			if p.repeats == 0 {
				continue
			}
			p = pending{now.Add(multicastPause), p.repeats - 1}
			r.pending[key] = p
		}
		if next.IsZero() || p.at.Before(next) {
			next = p.at
		}
	}
	return r.responses(keys), next
}

// schedule queues a multicast of a record set for the given time, or as soon after it as
// multicastPause allows. A response that would come too early is postponed rather than dropped,
// because the querier may have missed the previous response.
func (r *responder) schedule(key setKey, at time.Time, repeats int) {
	if allowed := r.sent[key].Add(multicastPause); at.Before(allowed) {
		at = allowed
	}
	p, waits := r.pending[key]
	if !waits || at.Before(p.at) {
		p.at = at
	}
	r.pending[key] = pending{p.at, max(p.repeats, repeats)}
}

// known implements known-answer suppression (RFC 6762, section 7.1). It reports whether the query
// already lists every record of a set, with at least half of the TTL remaining.
func (r *responder) known(key setKey, responses []dns.RR) bool {
	for _, rr := range r.zone[key] {
		if !slices.ContainsFunc(responses, func(a dns.RR) bool { return dns.IsDuplicate(a, rr) && a.Header().Ttl >= rr.Header().Ttl/2 }) {
			return false
		}
	}
	return true
}

// fresh reports whether a record set was multicast within the last quarter of its TTL. If it was
// not, the response must be multicast even if the querier asks for unicast (RFC 6762, section 5.4).
func (r *responder) fresh(key setKey, now time.Time) bool {
	return now.Before(r.sent[key].Add(time.Duration(r.zone[key][0].Header().Ttl) * time.Second / 4))
}

// allow counts a unicast response and reports whether it is within the rate limit.
func (r *responder) allow(now time.Time) bool {
	if now.Sub(r.second) >= time.Second {
		r.second, r.responseCount = now, 0
	}
	r.responseCount++
	return r.responseCount <= responsesMax
}

// responses puts record sets into one message, or into several if it would be too large.
func (r *responder) responses(keys []setKey) []*dns.Msg {
	if len(keys) == 0 {
		return nil
	}
	m := r.message(keys)
	for _, rr := range slices.Concat(m.Answer, m.Extra) {
		if h := rr.Header(); h.Rrtype != dns.TypePTR {
			h.Class |= topBit
		}
	}
	if half := len(keys) / 2; half > 0 && m.Len() > responseBytesMax {
		return append(r.responses(keys[:half]), r.responses(keys[half:])...)
	}
	return []*dns.Msg{m}
}

// legacyResponse builds a response like that of a unicast DNS server, with the query's ID and
// questions, short TTLs, and no cache-flush bit.
func (r *responder) legacyResponse(q query, keys []setKey) *dns.Msg {
	m := r.message(keys)
	m.Id, m.Question = q.Id, q.Question
	for _, rr := range slices.Concat(m.Answer, m.Extra) {
		rr.Header().Ttl = min(rr.Header().Ttl, legacyTTL)
	}
	return m
}

// message builds a response from copies of the given record sets and their additional records.
func (r *responder) message(keys []setKey) *dns.Msg {
	m := response()
	for i, key := range r.zone.withAdditional(keys) {
		section := &m.Answer
		if i >= len(keys) {
			section = &m.Extra
		}
		for _, rr := range r.zone[key] {
			*section = append(*section, dns.Copy(rr))
		}
	}
	return m
}

func response() *dns.Msg {
	return &dns.Msg{MsgHdr: dns.MsgHdr{Response: true, Authoritative: true}, Compress: true}
}

func sortedKeys[V any](sets map[setKey]V) []setKey {
	return slices.SortedFunc(maps.Keys(sets), setKey.compare)
}
