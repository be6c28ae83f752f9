package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/broker"
)

func TestLossesOfAnIdleShareGroupAreReportedUntilItIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c := configured(t, nil)
		m, admin := newShareMember(t, n, "a"), kadm.NewClient(c)
		produce(t, c, "t", 0, 10)
		m.want(m.beat(0), "<nil>")
		m.want(m.fetch(0, 1), "[]")
		m.want(n.broker.ShareReports()[0].Skipped, "10")
		m.want(m.beat(-1), "<nil>")
		m.want(m.reset(2), "<nil>") // the leader still has the earlier state
		var before kadm.Offsets
		before.AddOffset("t", 0, 7, -1)
		_, err := admin.DeleteRecords(inTime(t), before)
		m.want(err, "<nil>")
		eventually(t, "the loss", func() bool { return n.broker.ShareReports()[0].Expired > 0 })
		m.want(newShareMember(t, n, "b").fetch(0, 1), "[7-9:1]")
		r := n.broker.ShareReports()[0]
		m.want([]int64{r.Expired, r.Skipped}, "[5 10]")
		_, err = admin.DeleteGroup(inTime(t), "g")
		m.want(err, "<nil>")
		eventually(t, "the report to end", func() bool { return len(n.broker.ShareReports()) == 0 })
	})
}

func TestAWithdrawnNodeCoordinatesNoShareGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _ := configured(t, nil)
		m := newShareMember(t, n, "a")
		m.want(m.beat(0), "<nil>")
		broker.ServerOf(n.broker).Withdraw(false)
		m.client = kafkaClient(t, n)
		resp := m.request(&kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: "a", MemberEpoch: 1})
		m.want(kerr.ErrorForCode(resp.(*kmsg.ShareGroupHeartbeatResponse).ErrorCode), "NOT_COORDINATOR")
	})
}

func TestARecordThatBlocksAShareGroupIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c := configured(t, nil)
		m := newShareMember(t, n, "hung")
		m.configure("share.auto.offset.reset=earliest", "share.partition.max.record.locks=100")
		produce(t, c, "t", 0, 100)
		produce(t, c, "t", 100, 1)
		m.want(m.beat(0), "<nil>")
		m.want(m.fetch(0, 1), "[0-99:1]")
		m.want(m.acknowledge(1, 99, shareAccept), "<nil>")
		for range 7 {
			m.want(n.broker.ShareReports(), "[]")
			m.want(m.fetch(9*time.Second, 1), "[]")
			m.want(m.acknowledge(0, 0, shareRenew), "<nil>")
		}
		m.want(n.broker.ShareReports()[0].BlockedBy, "hung")
		m.want(m.acknowledge(0, 0, shareAccept), "<nil>")
		m.want(n.broker.ShareReports(), "[]")
	})
}
