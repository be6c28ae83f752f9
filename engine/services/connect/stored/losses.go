package stored

import (
	"encoding/json"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
	"cairn/engine/services/connect/ledger"
	"cairn/engine/services/connect/task"
	"cairn/engine/storage/hold"
)

// The connector was restored from a backup. Before that backup, records were deleted from partitions
// that the connector had not begun to read. Grade: bad.
const codeDeletedBeforeBackup task.Code = "input-deleted-before-backup"

func readHolds(t *znode.Tree) *hold.Table {
	var all catalog.Batch
	t.Walk(hold.Root, func(p string, data []byte, stat jute.Stat) bool {
		all.Changes = append(all.Changes, catalog.Change{Path: p, Data: data, Czxid: stat.Czxid})
		return true
	})
	table, _ := new(hold.Table).Apply(all) // the brokers log what cannot be decoded
	return table
}

// withLoss adds a hold's loss to the encoded incidents of its task. A backup has no holds, and a
// restored task finds a loss only in a partition in which it has a position.
func withLoss(incidents []byte, records int64) []byte {
	var book ledger.Book
	_ = json.Unmarshal(incidents, &book) // the task may have none
	return Marshal(book.With(task.Incident{Code: codeDeletedBeforeBackup, Effect: task.Gap, Records: records,
		Text: "they were deleted before the backup, while the connector was not reading their partitions; " +
			"it may have delivered some before an earlier restore or a change of its offsets"}))
}
