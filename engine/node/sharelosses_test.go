package node

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/broker"
	"cairn/engine/control/metastore"
	"cairn/engine/storage/backup/lineage"
)

// shareReport returns the last report, which is the leader's if there is one.
func shareReport(n *Node) broker.ShareReport {
	if all := n.broker.ShareReports(); len(all) > 0 {
		return all[len(all)-1]
	}
	return broker.ShareReport{}
}

// Settings: cairn.share.progress.timeout.ms.
func TestAQueueWithoutProgressIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c := configured(t, nil)
		m := newShareMember(t, n, "a")
		m.configure("share.auto.offset.reset=earliest", "cairn.share.progress.timeout.ms=5000")
		producer := kafkaClient(t, n, kgo.TransactionalID("x"))
		m.want(producer.BeginTransaction(), "<nil>")
		produce(t, producer, "t", 0, 2)
		m.want(m.beat(0), "<nil>")
		m.want(m.fetch(time.Second, 1), "[0-1:1]")
		m.want(producer.EndTransaction(inTime(t), kgo.TryCommit), "<nil>")
		eventually(t, "the stall", func() bool { return shareReport(n).Stalled == 3 && shareReport(n).Workers == 1 })
		m.want(m.acknowledge(0, 1, shareAccept), "<nil>")
		m.want(m.beat(-1), "<nil>")
		time.Sleep(time.Minute) // of virtual time, in which only the marker waits
		m.want(len(n.broker.ShareReports()), "0")
		var all kadm.Offsets
		all.AddOffset("t", 0, 3, -1)
		_, err := kadm.NewClient(c).DeleteRecords(inTime(t), all)
		m.want(err, "<nil>")
		time.Sleep(time.Minute) // the marker's deletion is no loss
		m.want(len(n.broker.ShareReports()), "0")
		produce(t, c, "t", 3, 1)
		eventually(t, "the missing workers", func() bool { return shareReport(n).Stalled == 1 && shareReport(n).Workers == 0 })
	})
}

func TestJobsInAnAddedPartitionNeedWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c := configured(t, nil)
		m := newShareMember(t, n, "a")
		m.configure("share.auto.offset.reset=earliest")
		m.want(m.beat(0), "<nil>")
		m.want(m.fetch(0, 1), "[]")
		m.want(m.beat(-1), "<nil>")
		_, err := kadm.NewClient(c).UpdatePartitions(inTime(t), 2, "t")
		m.want(err, "<nil>")
		time.Sleep(3 * time.Minute) // of virtual time
		m.want(len(n.broker.ShareReports()), "0")
		producer := kafkaClient(t, n, kgo.RecordPartitioner(kgo.ManualPartitioner()))
		m.want(producer.ProduceSync(inTime(t), &kgo.Record{Topic: "t", Partition: 1}).FirstErr(), "<nil>")
		time.Sleep(2 * time.Minute)
		r := shareReport(n)
		m.want([]int64{r.Stalled, int64(r.Workers)}, "[1 0]")
	})
}

func TestJobsInARecreatedTopicNeedWorkers(t *testing.T) {
	for _, test := range []struct {
		reset  string
		first  int64 // the offset from which the topic was restored
		losses string
	}{{"earliest", 0, "[0 2 0]"}, {"latest", 0, "[0 2 3]"}, {"earliest", 2, "[0 0 0]"}} {
		synctest.Test(t, func(t *testing.T) {
			n, c := configured(t, nil)
			m := newShareMember(t, n, "a")
			m.configure("share.auto.offset.reset=" + test.reset)
			m.want(m.beat(0), "<nil>")
			m.want(m.fetch(0, 1), "[]")
			m.want(m.beat(-1), "<nil>")
			_, err := kadm.NewClient(c).DeleteTopic(inTime(t), "t")
			m.want(err, "<nil>")
			time.Sleep(25 * time.Minute) // of virtual time, in which unused groups are removed
			m = newShareMember(t, n, "b")
			time.Sleep(3 * time.Minute)
			m.want(len(n.broker.ShareReports()), "0")
			id := n.broker.Catalog().Topic("t").ID
			restored := lineage.Topic{ID: id[:], Starts: []int64{test.first}}
			m.want(n.store.Write(inTime(t), metastore.Upsert(lineage.Path(id[:]), restored.Encode())...), "<nil>")
			produce(t, m.client, "t", 0, 5)
			var before kadm.Offsets
			before.AddOffset("t", 0, 2, -1)
			_, err = kadm.NewClient(m.client).DeleteRecords(inTime(t), before)
			m.want(err, "<nil>")
			time.Sleep(2 * time.Minute)
			r := shareReport(n)
			m.want([]int64{r.Stalled, int64(r.Workers)}, fmt.Sprint([]int64{5 - test.first, 0}))
			m.want(m.beat(0), "<nil>")
			m.fetch(time.Second, 1)
			time.Sleep(10 * time.Second)
			r = shareReport(n)
			m.want([]int64{r.Stalled, r.Expired, r.Missed}, test.losses)
		})
	}
}

func TestLossesOfAnIdleShareGroupAreReportedUntilItIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c := configured(t, nil)
		m, admin := newShareMember(t, n, "a"), kadm.NewClient(c)
		produce(t, c, "t", 0, 10)
		m.want(m.beat(0), "<nil>")
		m.want(m.fetch(0, 1), "[]")
		eventually(t, "the skip", func() bool { return shareReport(n).Skipped == 10 })
		m.want(m.beat(-1), "<nil>")
		m.want(m.reset(2), "<nil>") // the leader still has the earlier state
		var before kadm.Offsets
		before.AddOffset("t", 0, 7, -1)
		_, err := admin.DeleteRecords(inTime(t), before)
		m.want(err, "<nil>")
		eventually(t, "the loss", func() bool { return shareReport(n).Expired > 0 })
		m.want(newShareMember(t, n, "b").fetch(0, 1), "[7-9:1]")
		r := shareReport(n)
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
			m.want(shareReport(n).BlockedBy == "", "true")
			m.want(m.fetch(9*time.Second, 1), "[]")
			m.want(m.acknowledge(0, 0, shareRenew), "<nil>")
		}
		m.want(shareReport(n).BlockedBy, "hung")
		m.want(m.acknowledge(0, 0, shareAccept), "<nil>")
		eventually(t, "the reports to end", func() bool { return len(n.broker.ShareReports()) == 0 })
	})
}
