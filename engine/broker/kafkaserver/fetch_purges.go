package kafkaserver

import (
	"errors"

	"cairn/engine/broker/partition"
	"cairn/engine/broker/replica"
	"cairn/engine/kafka/wire"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// checksPurges reports whether a follower's Fetch request has the tagged field wire.FetchPurgesTag.
// A follower that sends it can detect by itself that it missed tombstones or markers that the
// leader's compaction has purged.
func checksPurges(req *kmsg.FetchRequest) (checks bool) {
	req.UnknownTags.Each(func(tag uint32, _ []byte) { checks = checks || tag == wire.FetchPurgesTag })
	return checks
}

// checkOldFollower withholds records from a follower that has missed tombstones or transaction
// markers that compaction has since purged, and whose release is too old to detect that. If such a
// follower caught up and became leader, it would serve deleted or aborted records.
func (f *fetch) checkOldFollower(p *fetchPart, at replica.Position, a *replica.FetchResponse) error {
	if f.checksPurges {
		return nil
	}
	err := p.view.CheckOldFollower(f.r.conn.broker, at, a)
	if !errors.Is(err, partition.ErrOutdated) {
		return err
	}
	if times, due := f.s.logLimit.Due("outdated follower", f.r.now()); due {
		f.s.deps.Observer.Log.Warn("a follower missed deletions that compaction has since removed, and stays out of sync; upgrade that node",
			"node", f.r.conn.broker, "topic", p.topic.Name, "partition", p.partition, "times", times)
	}
	return kerr.ReplicaNotAvailable
}
