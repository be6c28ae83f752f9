// Package sharemember is a member of a share group (KIP-932) that acquires records only on demand.
//
// franz-go's share consumer does not suit slow jobs. It either fetches ahead, so that the locks of
// waiting records expire and use up their deliveries, or it waits at every idle broker between two
// records. It also hides its assignment, which tells an empty queue from an unavailable one.
//
// A member has one lasting goroutine, for heartbeats. Its methods are not safe for concurrent use.
package sharemember

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/base/backoff"
)

const (
	// finalEpoch leaves a group, or closes a share session.
	finalEpoch = -1
	// versionMin is the first version of ShareFetch with record limits and renewal.
	versionMin = 2
	// The pause between the heartbeats of a member without partitions doubles within these bounds.
	joinPauseMin, joinPauseMax = 50 * time.Millisecond, 2 * time.Second
)

// Member is a member of a share group.
type Member struct {
	client    *kgo.Client
	group, id string
	topics    []string

	membership     atomic.Pointer[membership]
	stopHeartbeats func()

	routed   *assignment // what the sessions were planned for; nil if the leaders may have changed
	sessions []*session  // one for each leader, the least recently used first
	idle     bool        // the previous Acquire found no records
}

type assignment = kmsg.ShareGroupHeartbeatResponseAssignment

// membership is the immutable result of the latest heartbeat.
type membership struct {
	assigned *assignment // nil without partitions
	err      error
}

// Join starts to join a group. The caller must call Leave before it closes the client.
func Join(ctx context.Context, client *kgo.Client, group string, topics []string) (*Member, error) {
	if err := CheckSupport(ctx, client); err != nil {
		return nil, err
	}
	var id [16]byte
	_, _ = rand.Read(id[:]) // never fails
	m := &Member{client: client, group: group, id: base64.RawURLEncoding.EncodeToString(id[:]), topics: topics}
	m.membership.Store(new(membership))
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // the membership outlasts a job in progress
	stopped := make(chan struct{})
	m.stopHeartbeats = func() { cancel(); <-stopped }
	go func() {
		defer close(stopped)
		m.sendHeartbeats(ctx)
	}()
	return m, nil
}

// Leave releases the records that the member holds, and leaves the group. If that fails, the brokers
// do both after a timeout.
func (m *Member) Leave() {
	m.stopHeartbeats()
	ctx, cancel := context.WithTimeout(context.Background(), cli.DialTime)
	defer cancel()
	for _, s := range m.sessions {
		s.close(ctx)
	}
	_, _ = m.heartbeat(ctx, finalEpoch)
}

// Retriable reports whether a later call of Acquire may succeed after err.
func Retriable(err error) bool {
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return code.Retriable || isFenced(err) ||
			slices.Contains([]*kerr.Error{kerr.ShareSessionNotFound, kerr.InvalidShareSessionEpoch, kerr.FencedStateEpoch, kerr.UnknownServerError}, code)
	}
	return !errors.Is(err, errUndecodable)
}

func isFenced(err error) bool {
	return errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.FencedMemberEpoch)
}

// CheckSupport returns an error unless all nodes support share groups.
func CheckSupport(ctx context.Context, client *kgo.Client) error {
	resp, err := hedge(ctx, func() (*kmsg.ApiVersionsResponse, error) {
		req := kmsg.NewPtrApiVersionsRequest()
		req.ClientSoftwareName, req.ClientSoftwareVersion = "cairn", "1"
		return req.RequestWith(ctx, client)
	})
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return fmt.Errorf("read the broker's API versions: %w", err)
	}
	// A cluster that is starting lists no features.
	enabled := len(resp.FinalizedFeatures) == 0 ||
		slices.ContainsFunc(resp.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool { return f.Name == "share.version" })
	for _, api := range resp.ApiKeys {
		if enabled && api.ApiKey == kmsg.ShareFetch.Int16() && api.MaxVersion >= versionMin {
			return nil
		}
	}
	return errors.New("the cluster does not support share groups: upgrade all nodes (Apache Kafka needs version 4.2)")
}

// sendHeartbeats keeps the membership, and publishes it, until ctx ends.
func (m *Member) sendHeartbeats(ctx context.Context) {
	var epoch int32
	var assigned *assignment
	for delay := joinPauseMin; ; {
		resp, err := m.heartbeat(ctx, epoch)
		switch {
		case err == nil:
			if epoch = resp.MemberEpoch; resp.Assignment != nil {
				assigned = resp.Assignment
			}
			if assigned != nil && len(assigned.TopicPartitions) == 0 {
				assigned = nil
			}
		case isFenced(err), epoch > 0 && errors.Is(err, kerr.GroupIDNotFound):
			epoch, assigned, err = 0, nil, nil
		}
		m.membership.Store(&membership{assigned, err})
		pause := delay
		if delay = min(2*delay, joinPauseMax); err == nil && assigned != nil {
			pause, delay = max(time.Duration(resp.HeartbeatIntervalMillis)*time.Millisecond, joinPauseMin), joinPauseMin
		}
		if !backoff.Sleep(ctx, pause) {
			return
		}
	}
}

// heartbeat always sends the subscription. The coordinator then returns the assignment, so a lost
// response does no harm.
func (m *Member) heartbeat(ctx context.Context, epoch int32) (*kmsg.ShareGroupHeartbeatResponse, error) {
	req := &kmsg.ShareGroupHeartbeatRequest{GroupID: m.group, MemberID: m.id, MemberEpoch: epoch, SubscribedTopicNames: m.topics}
	resp, err := req.RequestWith(ctx, m.client)
	if err == nil {
		err = kafkaops.ResponseError(resp.ErrorCode, resp.ErrorMessage)
	}
	if err == nil || epoch == finalEpoch || !Retriable(err) {
		return resp, err
	}
	_, _ = m.describeTopics(ctx) // the next heartbeat shows whether that has helped
	if resp != nil {
		// The client looks for a moved coordinator only on behalf of requests that it can retry.
		_, _ = (&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{m.group}}).RequestWith(ctx, m.client)
	}
	return resp, err
}
