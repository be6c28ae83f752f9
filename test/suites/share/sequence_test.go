//go:build share

package share

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

const stepsPerSeed, batchRecordsMax = 60, 8

// sequence chooses requests from a seed and from the responses so far.
type sequence struct {
	*rand.Rand
	transactions, committed, trims, fewLocks bool
}

// randomRequests lets three members compete for one partition. With several partitions, a broker
// would be free to choose among them.
func randomRequests(seed uint64) script {
	return func(s *server, name string) []string {
		r := sequence{Rand: rand.New(rand.NewPCG(seed, 0)), transactions: seed%4 == 1, committed: seed%8 == 1, trims: seed%4 == 2, fewLocks: seed%8 == 3}
		settings := []string{"share.record.lock.duration.ms=60000", fmt.Sprint("share.delivery.count.limit=", 2+r.IntN(4))}
		if r.committed {
			settings = append(settings, "share.isolation.level=read_committed")
		}
		if r.fewLocks {
			settings = append(settings, "share.partition.max.record.locks=100")
		}
		q := s.newQueue(name, 1, settings...)
		q.produce("first")
		members := []*member{q.join("0"), q.join("1"), q.join("2")}
		lines := []string{fmt.Sprint(settings, " m0 fetch -> ", members[0].acquire(1))}
		for range stepsPerSeed {
			i := r.IntN(len(members))
			request, response := r.step(members[i])
			lines = append(lines, fmt.Sprintf("m%d %s -> %s", i, request, response))
		}
		return lines
	}
}

func (r sequence) step(m *member) (request, response string) {
	switch n := r.IntN(100); {
	case n < 15:
		return r.produce(m), fmt.Sprint("end ", m.offset(m.admin.ListEndOffsets))
	case n < 19:
		req := m.fetchRequest(5)
		req.ShareSessionEpoch += 1 + r.Int32N(3)
		return "fetch with a future epoch", m.fetch(req)
	case n < 27:
		first := r.Int64N(m.offset(m.admin.ListEndOffsets) + 2)
		a := ackOf(first, first+r.Int64N(4)-1, int8(r.IntN(6)))
		return "acknowledge arbitrary" + describeAcks(a), m.acknowledge(m.ackRequest(a))
	case n < 31:
		defer m.awaitState()
		req := m.ackRequest()
		req.ShareSessionEpoch, m.held = -1, nil
		return "close", m.acknowledge(req)
	case n < 34 && r.trims:
		before := r.Int64N(m.offset(m.admin.ListEndOffsets) + 1)
		m.trim(before)
		return fmt.Sprint("trim before ", before), "ok"
	case n < 70 && len(m.held) > 0:
		acks := r.acks(m, accept, accept, release, release, release, release, reject, renew, gap)
		return "acknowledge" + describeAcks(acks...), m.acknowledge(m.ackRequest(acks...))
	}
	return r.fetch(m)
}

// size returns a number of records.
func (r sequence) size(most int) int {
	if r.fewLocks {
		most *= 8
	}
	return 1 + r.IntN(most)
}

func (r sequence) produce(m *member) string {
	values := make([]string, r.size(batchRecordsMax))
	for i := range values {
		values[i] = string(rune('a' + r.IntN(26)))
	}
	if r.transactions && r.IntN(3) > 0 {
		commit := r.IntN(2) == 0
		m.transact(kgo.TransactionEndTry(commit), values...)
		return fmt.Sprintf("produce %d in a transaction, commit=%t", len(values), commit)
	}
	m.produce(values...)
	return fmt.Sprint("produce ", len(values))
}

func (r sequence) fetch(m *member) (request, response string) {
	// Kafka fetches while it stores the request's acknowledgements, so these must not free anything.
	var acks []ack
	if !r.fewLocks && !r.trims && r.IntN(4) == 0 {
		acks = r.acks(m, accept, reject)
	}
	req := m.fetchRequest(int32(r.size(10)), acks...)
	req.ShareAcquireMode, req.BatchSize = int8(r.IntN(2)), 1+r.Int32N(req.MaxRecords)
	if r.committed { // if aborted records use up the limit, only Kafka sends an empty response
		req.MaxRecords = 1000
	}
	response = m.fetch(req)
	// Unlike cairn, Kafka responds with nothing when it skips deleted or aborted records.
	for i := 0; i < batchRecordsMax && response == "ok" && (r.trims || r.committed); i++ {
		req.ShareSessionEpoch, req.MaxWaitMillis, req.Topics = m.session, 10, nil
		response = m.fetch(req)
	}
	return fmt.Sprintf("fetch %d, batch size %d, mode %d%s", req.MaxRecords, req.BatchSize, req.ShareAcquireMode, describeAcks(acks...)), response
}

// acks acknowledges some of the ranges that a member holds, with one type or with one for each offset.
func (r sequence) acks(m *member, types ...int8) (acks []ack) {
	for rest := slices.Clone(m.held); len(rest) > 0; {
		n, most := 1, r.size(10)
		for n < min(len(rest), most) && rest[n] == rest[n-1]+1 {
			n++
		}
		a := ackOf(rest[0], rest[n-1])
		if rest = rest[n:]; r.IntN(5) == 0 {
			continue
		}
		if r.IntN(3) > 0 {
			n = 1
		}
		for range n {
			a.AcknowledgeTypes = append(a.AcknowledgeTypes, types[r.IntN(len(types))])
		}
		m.held = slices.DeleteFunc(m.held, func(offset int64) bool {
			return offset >= a.FirstOffset && offset <= a.LastOffset && a.AcknowledgeTypes[int(offset-a.FirstOffset)%n] != renew
		})
		acks = append(acks, a)
	}
	return acks
}

func describeAcks(acks ...ack) (text string) {
	for _, a := range acks {
		text += fmt.Sprintf(" %d-%d%v", a.FirstOffset, a.LastOffset, a.AcknowledgeTypes)
	}
	return text
}

// lockExpiry lets a record's lock expire until the record reaches the delivery limit.
func lockExpiry(s *server, name string) []string {
	q := s.newQueue(name, 1, "share.record.lock.duration.ms=1000", "share.delivery.count.limit=3")
	q.produce("a")
	a, b := q.join("a"), q.join("b")
	lines := []string{
		"a fetches -> " + a.acquire(1),
		"b fetches -> " + b.acquire(1),
		"a accepts too late -> " + a.acknowledge(a.ackRequest(ackOf(0, 0, accept))),
		"a fetches -> " + a.acquire(1),
	}
	q.awaitFinished()
	q.produce("b")
	return append(lines, "b fetches -> "+b.acquire(5))
}
