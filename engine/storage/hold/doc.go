// Package hold has the rules and the format of retention holds. A hold keeps the records that a
// connector has not delivered yet (its unsent records) from retention and compaction. Package
// topics enforces holds, and package holder maintains them for the connectors. This package is
// pure.
//
// # Znodes
//
//	/cairn/holds/topics/NAME      a Selector; the hold exists as long as this znode does
//	/cairn/holds/positions/NAME   how far the connector has delivered each partition
//	/cairn/holds/marks/NODE       the node's marks, for all holds
//
// All three are JSON. They lie outside the broker's catalog, so a change of position does not wake
// the controller. Releases without holds ignore them. A hold is identified by the czxid of its
// first znode, so that positions and marks of a deleted hold do not apply to a new hold of the same
// name.
//
// # Counting lost records
//
// The disk budget, DeleteRecords and the deletion of a topic override a hold. The difference of two
// offsets is not the number of records lost: transaction markers, aborted records and compaction
// also use up offsets. Nor can the broker count the loss alone, because the stored position lags
// behind the connector's. So both sides number the committed records of a partition:
//
//  1. The connector counts the records that it passes (Position.Records).
//  2. Before a replica deletes records beyond the stored position, it continues that count up to
//     the new log start offset, and stores the result as a Mark.
//  3. The connector finds that its position is gone. Its loss is the mark's count minus its own.
//
// Without a mark, as after a deletion by a release without holds, every missing offset counts as a
// record, and the loss is reported as an upper bound.
package hold
