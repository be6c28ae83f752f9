package catalog

// RestorePath is the znode that exists from the start of a full restore until that restore
// completes or is canceled. See Snapshot.Restoring.
const RestorePath = Root + "/admin/restore"

// ProducerIDGap is the least number of producer ids that a restore skips.
const ProducerIDGap = 1 << 32

// ProducerIDFloor returns the lowest producer id that a broker may still give to a producer.
// Brokers keep unused ids in memory. After a restore, those ids may belong to producers of the
// cluster that was backed up. The restore skips so many ids that all of them fall below the floor.
func (s *Snapshot) ProducerIDFloor() int64 {
	if s.ProducerIDs == nil {
		return 0
	}
	return max(s.ProducerIDs.Start-ProducerIDGap/2, 0)
}

// Loading reports whether the restore of this single topic is running or was interrupted. Every
// release gives the topic these settings until its records are complete.
func (t *Topic) Loading() bool {
	o := t.Overrides
	return o["max.message.bytes"] == "0" && o["retention.ms"] == "-1" && o["retention.bytes"] == "-1" &&
		o["cairn.full"] == "refuse" && o["cairn.durability"] == "flushed"
}
