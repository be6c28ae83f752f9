package kafkaserver

import (
	"cmp"
	"container/list"
	"slices"
	"strings"
	"sync"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/broker/replica"
	"cairn/engine/format/kafkatopic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Fetch sessions (KIP-227): a client lists its partitions once and then sends only changes, and
// responses include only partitions that have changed. The server identifies a session by an id,
// and counts its requests with an epoch. Session id 0 in a response means that the client has no
// session, and must list all partitions in every request.

// Special session epochs (FetchMetadata.java).
const (
	sessionEpochInitial int32 = 0  // create a session
	sessionEpochFinal   int32 = -1 // use no session, or close one
)

// sessionIdleMin is how long a session must be idle before a full cache may evict it
// (min.incremental.fetch.session.eviction.ms).
const sessionIdleMin = 2 * time.Minute

// partitionKey identifies a partition: by topic id if the request uses ids, and otherwise by topic
// name.
type partitionKey struct {
	topic     string
	id        [16]byte
	partition int32
}

// sessionPartition is a session's state for one partition: the client's fetch parameters, and the
// offsets last sent to the client.
type sessionPartition struct {
	key              partitionKey
	rank             uint64 // partitions are read in this order
	offset           int64
	maxBytes         int32
	leaderEpoch      int32
	lastFetchedEpoch int32

	highWatermark, lastStable, logStart int64
	reported                            bool  // if false, the next response includes the partition even if nothing has changed
	knownStart                          int64 // the log start offset that the follower knows, or -1
	led                                 bool  // fetchPart.led, until the client changes the partition's parameters

	// changeList.mu protects these fields:
	//
	//   - noted: the partition has changed and is queued to be read again;
	//   - held: the in-flight Fetch request is reading the partition;
	//   - gone: the partition was removed from the session.
	noted, held, gone bool
	watcher           *replica.Waiter // reports the replica's next change; nil if none is registered or it has fired
}

// fetchSession is one fetch session. fetchSessions.mu protects its partitions.
type fetchSession struct {
	id         int32
	epoch      int32 // the session epoch that the next request must have
	byID       bool
	partitions map[partitionKey]*sessionPartition
	ranks      uint64 // the highest rank so far
	used       time.Duration
	ageEntry   *list.Element // the session's element in the LRU list, fetchSessions.age
	changes    changeList
}

// fetchSessions is a bounded cache of fetch sessions. Clients and followers have separate caches,
// for two reasons. First, a follower cannot replicate without a session, so clients must not be
// able to fill its cache (Kafka instead lets privileged sessions evict others, FetchSession.scala).
// Second, a client must not reach a follower's session by guessing its id.
type fetchSessions struct {
	max, partitionsMax int
	peers              bool // this is the cache of follower sessions
	newID              func() int32

	mu         sync.Mutex // protects the fields below and all sessions; nothing is called while it is held
	byID       map[int32]*fetchSession
	age        *list.List // *fetchSession, least recently used first
	partitions int
}

func newFetchSessions(l limits.Kafka, newID func() int32) *fetchSessions {
	return &fetchSessions{max: l.FetchSessionsMax, partitionsMax: l.FetchSessionPartitionsMax, newID: newID, byID: map[int32]*fetchSession{}, age: list.New()}
}

func newFollowSessions(l limits.Kafka, newID func() int32) *fetchSessions {
	f := newFetchSessions(l, newID)
	f.max, f.partitionsMax, f.peers = l.FollowSessionsMax, l.FollowSessionPartitionsMax, true
	return f
}

// sessions returns the session cache for the connection. The choice depends on how the connection
// was accepted, never on the content of a request.
func (c *conn) sessions() *fetchSessions {
	if c.isPeer() {
		return c.server.follows
	}
	return c.server.sessions
}

func (f *fetchSessions) count() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.byID)
}

// begin creates a session from a full fetch request. It returns nil if the cache is full, and the
// client then fetches without a session.
func (f *fetchSessions) begin(now time.Duration, req *kmsg.FetchRequest) *fetchSession {
	n := 0
	for i := range req.Topics {
		n += len(req.Topics[i].Partitions)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if n == 0 || f.max == 0 || n > f.partitionsMax {
		return nil
	}
	for len(f.byID) >= f.max || f.partitions+n > f.partitionsMax {
		oldest, ok := f.age.Front().Value.(*fetchSession)
		if !ok || now-oldest.used < sessionIdleMin {
			return nil
		}
		f.remove(oldest)
	}
	s := &fetchSession{epoch: 1, byID: req.Version >= 13, used: now, partitions: map[partitionKey]*sessionPartition{}}
	for s.id <= 0 || f.byID[s.id] != nil {
		s.id = f.newID() & 0x7fffffff
	}
	f.byID[s.id] = s
	s.ageEntry = f.age.PushBack(s)
	if !f.update(s, req) {
		f.remove(s)
		return nil
	}
	return s
}

// next looks up the session of an incremental request and applies the request's changes. On failure
// it returns nil and an error code. If the request removes the last partition, the session ends,
// and next returns nil and codeNone.
func (f *fetchSessions) next(now time.Duration, req *kmsg.FetchRequest) (*fetchSession, int16) {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := f.byID[req.SessionID]
	switch {
	case s == nil:
		return nil, kerr.FetchSessionIDNotFound.Code
	case s.epoch != req.SessionEpoch:
		return nil, kerr.InvalidFetchSessionEpoch.Code
	case s.byID != (req.Version >= 13):
		return nil, kerr.FetchSessionTopicIDError.Code
	}
	f.forget(s, req)
	if !f.update(s, req) {
		// The session cache is full or a topic name is invalid. Drop the session; this error makes
		// the client fall back to a full fetch.
		f.remove(s)
		return nil, kerr.FetchSessionIDNotFound.Code
	}
	if len(s.partitions) == 0 {
		f.remove(s)
		return nil, codeNone
	}
	s.used = now
	if s.epoch++; s.epoch <= 0 {
		s.epoch = 1
	}
	f.age.MoveToBack(s.ageEntry)
	return s, codeNone
}

// end removes a session that its client has closed.
func (f *fetchSessions) end(id int32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s := f.byID[id]; s != nil {
		f.remove(s)
	}
}

func (f *fetchSessions) remove(s *fetchSession) {
	delete(f.byID, s.id)
	f.age.Remove(s.ageEntry)
	f.partitions -= len(s.partitions)
	s.changes.end(s)
}

func (f *fetchSessions) forget(s *fetchSession, req *kmsg.FetchRequest) {
	for i := range req.ForgottenTopics {
		t := &req.ForgottenTopics[i]
		for _, p := range t.Partitions {
			key := partitionKey{t.Topic, t.TopicID, p}
			if e := s.partitions[key]; e != nil {
				s.changes.forget(e)
				delete(s.partitions, key)
				f.partitions--
			}
		}
	}
}

// update stores the request's fetch parameters in the session. It returns false if the cache is
// full or a topic name is too long.
func (f *fetchSessions) update(s *fetchSession, req *kmsg.FetchRequest) bool {
	for i := range req.Topics {
		t := &req.Topics[i]
		if len(t.Topic) > kafkatopic.NameBytesMax {
			return false // no real topic has so long a name, and storing it would evade the cache's limits
		}
		name := "" // a copy of t.Topic, which points into the request's reusable buffer
		for j := range t.Partitions {
			in := &t.Partitions[j]
			key := partitionKey{t.Topic, t.TopicID, in.Partition}
			p := s.partitions[key]
			if p == nil {
				if f.partitions >= f.partitionsMax {
					return false
				}
				if name == "" {
					name = strings.Clone(t.Topic)
				}
				key.topic = name
				s.ranks++
				p = &sessionPartition{key: key, rank: s.ranks}
				s.partitions[key] = p
				f.partitions++
			}
			if p.leaderEpoch != in.CurrentLeaderEpoch {
				// The leader epoch has changed. Include the partition in the next response even
				// without new data, so that a follower learns that its log matches the new
				// leader's.
				p.reported = false
			}
			p.offset, p.maxBytes, p.led = in.FetchOffset, in.PartitionMaxBytes, false
			p.leaderEpoch, p.lastFetchedEpoch, p.knownStart = in.CurrentLeaderEpoch, in.LastFetchedEpoch, in.LogStartOffset
			s.changes.note(p, false)
		}
	}
	return true
}

// take adds to a request's partitions those that have changed since the session last read them. It
// returns false if a newer request has taken the session over.
func (f *fetchSessions) take(request *fetch, basis fetchBasis) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := request.session
	current := s.changes.take(request.requestID, basis, s.partitions, request.parts, func(p *sessionPartition) {
		part := partOf(p)
		part.follows, part.knownStart, part.led = f.peers, p.knownStart, p.led
		request.parts = append(request.parts, part)
	})
	slices.SortFunc(request.parts, func(a, b fetchPart) int { return cmp.Compare(a.cached.rank, b.cached.rank) })
	return current
}

func partOf(p *sessionPartition) fetchPart {
	return fetchPart{
		name: p.key.topic, id: p.key.id, partition: p.key.partition, cached: p,
		offset: p.offset, maxBytes: p.maxBytes, leaderEpoch: p.leaderEpoch, lastFetchedEpoch: p.lastFetchedEpoch,
	}
}

// settle decides which partitions a Fetch response includes, and remembers the offsets sent for
// them. An incremental response omits partitions that have not changed (Kafka's
// FetchSession.CachedPartition). Partitions that returned records move to the end of the session's
// read order, so that no partition starves (KIP-74).
func (f *fetchSessions) settle(s *fetchSession, parts []fetchPart, incremental bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range parts {
		p := &parts[i]
		c := p.cached
		c.led = p.led && p.code == codeNone
		p.included = !incremental || !c.reported || p.length() > 0 || p.code != codeNone || p.diverging != nil || p.preferred >= 0 ||
			p.highWatermark != c.highWatermark || p.lastStable != c.lastStable || p.logStart != c.logStart
		if !p.included {
			continue
		}
		c.highWatermark, c.lastStable, c.logStart = p.highWatermark, p.lastStable, p.logStart
		// after an error or a divergence, the next response must include the partition
		c.reported = p.code == codeNone && p.diverging == nil
		if c.reported {
			c.knownStart = p.logStart
		}
		if p.length() > 0 {
			s.ranks++
			c.rank = s.ranks
		}
	}
}
