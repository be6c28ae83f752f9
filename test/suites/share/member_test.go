//go:build share

package share

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/test/harness"
)

// The types of acknowledgements.
const (
	gap int8 = iota
	accept
	release
	reject
	renew
)

type ack = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch

func ackOf(first, last int64, types ...int8) ack {
	return ack{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
}

// member sends single requests about partition 0 to a cluster of one broker, and describes the
// responses as text. It has its own connections.
type member struct {
	*queue
	memberID            string
	broker              *kgo.Broker
	groupEpoch, session int32   // the epochs of the next requests
	held                []int64 // the acquired offsets, in order
}

// newMember returns a member that has not joined.
func (q *queue) newMember(name string) *member {
	id := sha256.Sum256([]byte(q.name + name))
	return &member{queue: q, memberID: base64.RawURLEncoding.EncodeToString(id[:16]), broker: q.connect().SeedBrokers()[0]}
}

// join returns a member that is assigned the partition.
func (q *queue) join(name string) *member {
	m := q.newMember(name)
	harness.Eventually(q.t, "an assignment", func() error {
		resp := send[*kmsg.ShareGroupHeartbeatResponse](m, m.heartbeatRequest())
		m.groupEpoch = resp.MemberEpoch
		return harness.Expect(resp.Assignment != nil && len(resp.Assignment.TopicPartitions) > 0, "%+v", resp)
	})
	return m
}

func send[R kmsg.Response](m *member, req kmsg.Request) R {
	m.t.Helper()
	resp, err := m.broker.Request(harness.Context(m.t), req)
	harness.Must(m.t, err)
	return resp.(R)
}

func codeName(code int16) string {
	if code == 0 {
		return "ok"
	}
	return kerr.TypedErrorForCode(code).Message
}

func (m *member) heartbeatRequest() *kmsg.ShareGroupHeartbeatRequest {
	return &kmsg.ShareGroupHeartbeatRequest{GroupID: m.name, MemberID: m.memberID, MemberEpoch: m.groupEpoch, SubscribedTopicNames: []string{m.name}}
}

func (m *member) leave() string {
	m.groupEpoch = -1
	return codeName(send[*kmsg.ShareGroupHeartbeatResponse](m, m.heartbeatRequest()).ErrorCode)
}

func (m *member) fetchRequest(records int32, acks ...ack) *kmsg.ShareFetchRequest {
	var p kmsg.ShareFetchRequestTopicPartition
	for _, a := range acks {
		p.AcknowledgementBatches = append(p.AcknowledgementBatches, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch(a))
	}
	return &kmsg.ShareFetchRequest{
		GroupID: &m.name, MemberID: &m.memberID, ShareSessionEpoch: m.session, MaxWaitMillis: 30, MinBytes: 1, MaxBytes: 1 << 20,
		MaxRecords: records, BatchSize: records, Topics: []kmsg.ShareFetchRequestTopic{{TopicID: m.id, Partitions: []kmsg.ShareFetchRequestTopicPartition{p}}},
	}
}

// acquire fetches until it gets at most the given number of records.
func (m *member) acquire(records int32) (text string) {
	m.t.Helper()
	m.held = nil
	harness.Eventually(m.t, "records", func() error {
		req := m.fetchRequest(records)
		req.ShareAcquireMode, req.MaxWaitMillis = 1, 1000
		text = m.fetch(req)
		return harness.Expect(len(m.held) > 0, "the response is %s", text)
	})
	return text
}

// fetch describes each acquired offset as OFFSET=VALUE×DELIVERIES, with no value for a gap.
func (m *member) fetch(req *kmsg.ShareFetchRequest) string {
	resp := send[*kmsg.ShareFetchResponse](m, req)
	words := []string{m.advance(req.ShareSessionEpoch, resp.ErrorCode)}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 || p.AcknowledgeErrorCode != 0 {
				// Errors come first, because the order of partitions is unspecified.
				words = slices.Insert(words, 1, "fetch:"+codeName(p.ErrorCode), "ack:"+codeName(p.AcknowledgeErrorCode))
			}
			decoded, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &kmsg.FetchResponseTopicPartition{RecordBatches: p.Records}, nil, nil)
			harness.Must(m.t, decoded.Err)
			values := map[int64][]byte{}
			for _, r := range decoded.Records {
				values[r.Offset] = r.Value
			}
			for _, a := range p.AcquiredRecords {
				for offset := a.FirstOffset; offset <= a.LastOffset; offset++ {
					words, m.held = append(words, fmt.Sprintf("%d=%s×%d", offset, values[offset], a.DeliveryCount)), append(m.held, offset)
				}
			}
		}
	}
	slices.Sort(m.held)
	m.held = slices.Compact(m.held)
	return strings.Join(words, " ")
}

func (m *member) ackRequest(acks ...ack) *kmsg.ShareAcknowledgeRequest {
	req := &kmsg.ShareAcknowledgeRequest{GroupID: &m.name, MemberID: &m.memberID, ShareSessionEpoch: m.session}
	if len(acks) > 0 {
		req.Topics = []kmsg.ShareAcknowledgeRequestTopic{{TopicID: m.id, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: acks}}}}
	}
	req.IsRenewAck = slices.ContainsFunc(acks, func(a ack) bool { return slices.Contains(a.AcknowledgeTypes, renew) })
	return req
}

func (m *member) acknowledge(req *kmsg.ShareAcknowledgeRequest) string {
	resp := send[*kmsg.ShareAcknowledgeResponse](m, req)
	text := m.advance(req.ShareSessionEpoch, resp.ErrorCode)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			text += " ack:" + codeName(p.ErrorCode)
		}
	}
	return text
}

// advance sets the session's next epoch, and returns the name of the response's error code.
func (m *member) advance(sent int32, code int16) string {
	if code == 0 || code == kerr.UnknownServerError.Code { // Kafka fails after it has checked the session
		m.session = sent + 1
	}
	return codeName(code)
}

// awaitState waits until the group's stored state has stopped changing. Kafka responds to some
// requests before it has written their effects, and the protocol has no way to wait for that.
func (m *member) awaitState() {
	const equalReads = 4
	for previous, equal := "", 0; equal < equalReads; equal++ {
		if now := m.describeOffsets(m.name); now != previous {
			previous, equal = now, 0
		}
	}
}

func (m *member) describeOffsets(group string, topics ...kmsg.DescribeShareGroupOffsetsRequestGroupTopic) string {
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group, Topics: topics}}}
	resp, err := req.RequestWith(m.t.Context(), m.broker)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return "no response"
	}
	harness.Must(m.t, err)
	g := resp.Groups[0]
	text := codeName(g.ErrorCode)
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			text += fmt.Sprintf(" %s-%d:%s start %d lag %d", t.Topic, p.Partition, codeName(p.ErrorCode), p.StartOffset, p.Lag)
		}
	}
	return text
}
