package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	heartbeatInterval = 250 * time.Millisecond
	// memberSession is the session timeout and the rebalance timeout. It is below callTime, so that
	// JoinGroup gets its response.
	memberSession = 2 * time.Second
)

var (
	markCommitFenced = newMark("commits fenced")
	markMemberFenced = newMark("members fenced")
	markMigration    = newMark("members that changed their protocol")
)

// member is a consumer in a group. It has one request to the coordinator in flight at a time.
type member struct {
	*kafkaClient
	group       *consumerGroup
	protocol    groupProtocol
	coordinator uint64 // 0 if unknown
	busy        bool
	life        int // counts restarts; the responses for an earlier process are dropped

	id       string
	epoch    int32 // the generation or the member epoch; 0 before the member has joined
	claims   []*claim
	sessions map[uint64]*fetchSession

	commitInterval                       time.Duration
	nextHeartbeat, nextCommit, downUntil time.Duration
}

// groupProtocol keeps a member in its group.
type groupProtocol interface {
	// heartbeat joins the group or renews the membership.
	heartbeat(m *member)
	leave(m *member)
}

// The positions of a claim that needs OffsetFetch, and that needs ListOffsets.
const (
	positionUnknown = -2
	positionReset   = -1
)

// claim is a partition that was assigned to a member.
type claim struct {
	partitionName
	epoch               int32 // of the assignment
	since               int   // the step of the assignment
	position, committed int64
	resetting           bool
}

func startMember(g *consumerGroup, number int, classic bool) *member {
	m := &member{kafkaClient: newKafkaClient(g.w, fmt.Sprint("member ", number), 180+number), group: g}
	m.extraTopics, m.commitInterval = []string{changingTopic}, 100*time.Millisecond<<g.w.rand().IntN(4)
	m.reset(classic)
	m.again(m.turn)
	return m
}

func (m *member) reset(classic bool) {
	m.life++
	m.id, m.epoch, m.claims, m.busy, m.sessions = "", 0, nil, false, map[uint64]*fetchSession{}
	m.protocol, m.metadataAgeMax = &consumerProtocol{}, metadataAgeDefault
	if classic { // only metadata tells a classic group of new partitions
		m.protocol, m.metadataAgeMax = &classicProtocol{}, 4*time.Second
	}
}

// restart pauses, closes or kills the consumer. A pause may outlast the session.
func (m *member) restart() {
	r := m.w.rand()
	m.downUntil = m.w.now() + time.Duration(r.Int64N(int64(2*memberSession)))>>r.IntN(3)
	if r.IntN(3) == 0 {
		return
	}
	if m.coordinator != 0 && m.id != "" && r.IntN(3) > 0 {
		m.protocol.leave(m)
	}
	_, classic := m.protocol.(*classicProtocol)
	if m.group.mixed && r.IntN(2) == 0 {
		classic = !classic
		m.w.reach(markMigration)
	}
	m.reset(classic)
	m.w.trace("%s restarts, classic %v", m.name, classic)
	for _, id := range m.w.brokers {
		if c := m.conns[id]; c != nil {
			c.drop("the consumer has ended")
		}
	}
}

func (m *member) turn() {
	defer m.again(m.turn)
	now := m.w.now()
	if now < m.downUntil {
		return
	}
	m.poll()
	unknown := m.claimsWhere(func(c *claim) bool { return c.position == positionUnknown })
	advanced := m.claimsWhere(func(c *claim) bool { return c.position >= 0 && c.position != c.committed })
	switch {
	case m.busy:
	case m.coordinator == 0:
		m.findCoordinator()
	case len(advanced) > 0 && now >= m.nextCommit && m.w.rand().IntN(2) == 0: // often ahead of an overdue heartbeat
		m.nextCommit = now + m.commitInterval
		m.commit(advanced)
	case now >= m.nextHeartbeat:
		m.nextHeartbeat = now + heartbeatInterval
		m.protocol.heartbeat(m)
	case len(unknown) > 0:
		m.fetchOffsets(unknown)
	}
}

func (m *member) findCoordinator() {
	m.send(m.pick(), &kmsg.FindCoordinatorRequest{CoordinatorKey: m.group.name}, 3, func(resp kmsg.Response) {
		if r := resp.(*kmsg.FindCoordinatorResponse); m.succeeded("FindCoordinator", r.ErrorCode) {
			m.coordinator = uint64(r.NodeID)
		}
	})
}

// send calls done only if there is a response.
func (m *member) send(nodeID uint64, req kmsg.Request, version int16, done func(kmsg.Response)) {
	m.busy = true
	life := m.life
	m.request(nodeID, req, version, func(resp kmsg.Response, err error) {
		if m.life != life {
			return
		}
		m.busy = false
		if err != nil {
			m.coordinator = 0
			return
		}
		done(resp)
	})
}

// fencingErrors say that the coordinator has refused a request because of the member's ID or epoch.
var fencingErrors = []*kerr.Error{kerr.UnknownMemberID, kerr.IllegalGeneration, kerr.FencedMemberEpoch, kerr.StaleMemberEpoch, kerr.GroupIDNotFound}

// succeeded handles the error code of a response from the coordinator.
func (m *member) succeeded(request string, code int16) bool {
	if code == 0 {
		return true
	}
	if coordinatorGone(code) {
		m.coordinator = 0
	}
	m.retriable(request, code, append([]*kerr.Error{kerr.RebalanceInProgress}, fencingErrors...)...)
	return false
}

// stillMember is succeeded for the requests of a groupProtocol. A fenced member must join again.
func (m *member) stillMember(request string, code int16) bool {
	if slices.Contains(fencingErrors, kerr.TypedErrorForCode(code)) {
		m.epoch, m.claims = 0, nil
		m.w.reach(markMemberFenced)
	}
	return m.succeeded(request, code)
}

func (m *member) assign(partitions []partitionName) {
	m.claims = m.claimsWhere(func(c *claim) bool { return slices.Contains(partitions, c.partitionName) })
	for _, p := range partitions {
		if m.claim(p) == nil {
			m.w.trace("%s is assigned %v in epoch %d", m.name, p, m.epoch)
			m.claims = append(m.claims, &claim{partitionName: p, epoch: m.epoch, since: m.w.steps, position: positionUnknown, committed: -1})
		}
	}
}

func (m *member) claim(p partitionName) *claim {
	if i := slices.IndexFunc(m.claims, func(c *claim) bool { return c.partitionName == p }); i >= 0 {
		return m.claims[i]
	}
	return nil
}

func (m *member) claimsWhere(keep func(*claim) bool) []*claim {
	return slices.DeleteFunc(slices.Clone(m.claims), func(c *claim) bool { return !keep(c) })
}

func (m *member) fetchOffsets(claims []*claim) {
	group := kmsg.OffsetFetchRequestGroup{Group: m.group.name, MemberEpoch: -1}
	for _, c := range claims {
		group.Topics = append(group.Topics, kmsg.OffsetFetchRequestGroupTopic{TopicID: m.topicIDs[c.topic], Partitions: []int32{c.partition}})
	}
	sent := m.w.steps
	m.send(m.coordinator, &kmsg.OffsetFetchRequest{RequireStable: true, Groups: []kmsg.OffsetFetchRequestGroup{group}}, 10, func(resp kmsg.Response) {
		got := resp.(*kmsg.OffsetFetchResponse).Groups[0]
		if !m.succeeded("OffsetFetch", got.ErrorCode) {
			return
		}
		for _, t := range got.Topics {
			for _, part := range t.Partitions {
				if c := m.claim(partitionName{m.topicNames[t.TopicID], part.Partition}); m.succeeded("OffsetFetch", part.ErrorCode) {
					m.group.checkFetched(c.partitionName, part.Offset, sent)
					c.position, c.committed = part.Offset, part.Offset
				}
			}
		}
	})
}

func (m *member) commit(claims []*claim) {
	g := m.group
	req := &kmsg.OffsetCommitRequest{Group: g.name, MemberID: m.id, Generation: m.epoch}
	commits, successors := map[partitionName]*offsetCommit{}, map[partitionName]*member{}
	for _, c := range claims {
		p := c.partitionName
		commits[p], successors[p] = &offsetCommit{offset: c.position, sent: m.w.steps}, g.successor(m, c)
		g.commits[p] = append(g.commits[p], commits[p])
		req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{
			TopicID: m.topicIDs[p.topic], Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: p.partition, Offset: c.position, LeaderEpoch: -1}},
		})
	}
	m.send(m.coordinator, req, 10, func(resp kmsg.Response) {
		for _, t := range resp.(*kmsg.OffsetCommitResponse).Topics {
			for _, part := range t.Partitions {
				p := partitionName{m.topicNames[t.TopicID], part.Partition}
				switch {
				case slices.Contains(fencingErrors, kerr.TypedErrorForCode(part.ErrorCode)):
					g.commits[p] = slices.DeleteFunc(g.commits[p], func(c *offsetCommit) bool { return c == commits[p] })
					m.w.reach(markCommitFenced)
				case !m.succeeded("OffsetCommit", part.ErrorCode):
				case successors[p] != nil:
					m.w.failf("%s commits %v in epoch %d, although %s has taken it over", m.name, p, req.Generation, successors[p].name)
				default:
					m.w.trace("%s has committed %d of %v at box %d", m.name, commits[p].offset, p, m.coordinator)
					commits[p].acknowledged, m.claim(p).committed = m.w.steps, commits[p].offset
				}
			}
		}
	})
}
