package kafkaadmin

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// auditedPartition refuses unclean elections, and gets the leader 1 at the given time.
type auditedPartition struct{ electedAt time.Time }

func (p auditedPartition) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	if req.Key() == kmsg.ElectLeaders.Int16() {
		refused := []kmsg.ElectLeadersResponseTopicPartition{{ErrorCode: kerr.PolicyViolation.Code}}
		return &kmsg.ElectLeadersResponse{Topics: []kmsg.ElectLeadersResponseTopic{{Topic: "t", Partitions: refused}}}, nil
	}
	partitions := []kmsg.MetadataResponseTopicPartition{{Leader: -1}}
	if time.Now().After(p.electedAt) {
		partitions[0].Leader = 1
	}
	return &kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{{Topic: new("t"), Partitions: partitions}}}, nil
}

func TestRecoverWaitsBeforeItReportsAForbiddenElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for delay, want := range map[time.Duration]error{2 * time.Second: nil, time.Hour: kerr.PolicyViolation} {
			elected, err := Recover(t.Context(), auditedPartition{time.Now().Add(delay)}, []Leaderless{{Topic: "t", Leader: -1}}, false)
			if !errors.Is(err, want) || (len(elected) == 1) != (want == nil) {
				t.Errorf("with a leader after %v: %v, %v", delay, elected, err)
			}
		}
	})
}
