package connect

import (
	"strconv"

	"cairn/engine/services/connect/task"
)

// The codes of the findings that the runtime has for connectors of any type.
const (
	// The task has ended with an error. It is restarted, unless a retry cannot help. Grade: bad.
	codeFailed task.Code = "connector-failed"
	// The task was restarted in the last minute, after a failure. Grade: note.
	codeRestarted task.Code = "connector-restarted"
	// The task has failed five times within an hour, and has not recovered yet. Grade: bad.
	codeRestartLoop task.Code = "connector-restart-loop"
	// A backlog has made no progress for `stall.timeout.ms`. Grade: bad.
	codeStalled task.Code = "connector-stalled"
	// No node can run the task. Grade: bad.
	codeUnassigned task.Code = "connector-unassigned"
	// The task does not fit into the node's free memory. Retention keeps its unsent records. It
	// starts when memory is free, takes turns with other tasks, or moves to another node. Grade:
	// bad.
	codeWaitsForMemory task.Code = "connector-waits-for-memory"
	// The kernel has recently killed the node or a child process for lack of memory, so the node
	// starts its tasks one at a time. It is bad from the second kill on. Grade: note or bad.
	codeOutOfMemory task.Code = "node-out-of-memory"
	// The task is starting. It is bad after an hour. Grade: note or bad.
	codeStarting task.Code = "connector-starting"
	// The connector is paused or stopped. Retention keeps its unsent records. It is bad after a
	// day. Grade: note or bad.
	codePaused task.Code = "connector-paused"
	// Unsent records were deleted while the connector was not running. This becomes `input-deleted`
	// when it runs again. Grade: bad.
	codeBacklogDeleted task.Code = "connector-backlog-deleted"
	// The connector was restored from a backup, and waits for `cairn connect resume`. It is bad
	// after a minute. Grade: note or bad.
	codeRestored task.Code = "connector-restored"
	// A restore has made several connectors share their positions, so they may have skipped or
	// repeated records. Each now has its own. Grade: bad.
	codeSharedState task.Code = "connector-positions-shared"
	// No `cairn.toml` has the connector's table, but its position is kept. It is bad a day after
	// the last change of the connector, or a minute after a restore. Grade: note or bad.
	codeOrphaned task.Code = "connector-table-missing"
	// Some nodes have older settings for the connector in `cairn.toml`, so it cannot fail over to
	// them. It is bad after a day. Grade: note or bad.
	codeOutdated task.Code = "connector-table-outdated"
	// A connector of `cairn.toml` cannot run, for example because its name is taken. Grade: bad.
	codeUnpublished task.Code = "connector-table-refused"
	// A connector for every node does not run on some, for lack of memory or of its type.
	// Grade: bad.
	codeIncomplete task.Code = "connector-not-on-all-nodes"
	// Some nodes run no connectors, because they are starting. It is bad
	// after a day. Grade: note or bad.
	codeNoWorker task.Code = "connectors-unsupported"
)

// subject returns the subject of a finding. slot is 0 unless it is about the task of one node among
// many. part is the subject that the task has given, if any.
func subject(name string, slot int32, part string) string {
	s := "connector/" + name
	if slot != 0 {
		s += "/node/" + strconv.Itoa(int(slot))
	}
	if part != "" {
		s += "/" + part
	}
	return s
}
