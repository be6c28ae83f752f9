package kafkaserver

import "strings"

// privileges is the set of things that a connection may do beyond the Kafka protocol. Handlers test
// for a privilege, and do not know which service has it. ACLs apply first.
type privileges uint8

const (
	// appendAtOffset appends a batch only if the log ends at its base offset. Otherwise the append
	// fails with OFFSET_OUT_OF_RANGE.
	appendAtOffset privileges = 1 << iota
	// appendVerbatim appends batches as they are, after checkRestored instead of a producer's
	// checks.
	appendVerbatim
	// appendFlushed makes the leader flush the records before it acknowledges them, whatever the
	// topic's durability.
	appendFlushed
	// runBackups allows the instructions of backup.go, and any request during a restore.
	runBackups
	// changeProtected lifts the rules of protectedtopics.go.
	changeProtected
	// changeRegistryTopic lifts those rules for the schema registry's topic only.
	changeRegistryTopic
	// writeInternal allows producing to Kafka's internal topics.
	writeInternal
)

func (p privileges) has(one privileges) bool { return p&one != 0 }

// A node's own client declares its role with its client id, which reaches the partition's leader
// unchanged when another node forwards the connection. These ids are part of the protocol between
// nodes of different releases, so they must not change.
const (
	// BackupClientID is the client id of the node that runs a backup or a restore.
	BackupClientID = "__cairn_backup"
	// RegistryClientID is the client id of the schema registry.
	RegistryClientID = "cairn-schemas"
	// logsClientID is collect.ClientID. Those connectors flush their positions after each write, so
	// their records must be flushed first.
	logsClientID = "cairn-logs"
	// taskClientPrefix begins the client id of a connector's or a transform's task.
	taskClientPrefix = "cairn-connect-"
)

// adminClientID is the only client id that Kafka allows to write to internal topics.
const adminClientID = "__admin_client"

// privilegesOf returns the privileges of a connection. A node's roles count only on the local
// listener, whose clients have full access anyway.
func privilegesOf(l *listener, clientID string) privileges {
	switch {
	case clientID == adminClientID:
		return changeProtected | writeInternal
	case l != localListener:
		return 0
	case clientID == BackupClientID:
		return runBackups | appendVerbatim | changeProtected
	case clientID == RegistryClientID:
		return appendAtOffset | appendVerbatim | changeRegistryTopic
	case clientID == logsClientID:
		return appendFlushed
	case strings.HasPrefix(clientID, taskClientPrefix):
		return changeProtected
	}
	return 0
}

// identify records the client id of a request's header. Kafka lets it change between requests.
func (c *conn) identify(clientID []byte) {
	if c.clientID == string(clientID) {
		return
	}
	c.clientID = string(clientID)
	c.privileges = privilegesOf(c.listener, c.clientID)
	c.shownID.Store(shown(c.clientID))
}
