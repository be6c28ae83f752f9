package ensemble

import (
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"cairn/engine/ensemble/membership"
	"cairn/engine/ensemble/raftlog"
	"cairn/engine/ensemble/repair"
)

// messageKind is the type of a message to the raft loop.
type messageKind uint8

const (
	msgPropose messageKind = iota
	msgReattach
	msgReadIndex
	msgLeadership
	msgRegister
	msgReceive
	msgPeer
	msgUnreachable
	msgGone
	msgResign
	msgSnapshotSent
	msgSnapshotReceived
	msgFlushed
	msgSnapshotWritten
	msgBackup
	msgBackupWritten
	msgRestore
	msgRestoreFrame
	msgDistrusted
	msgTrusted
	msgDeadlines
	msgRequest
	msgResponse
	msgCluster
	msgTransfer
	msgCall
	msgClose
)

// message is an item in the raft loop's mailbox. Messages are copied often, so rarely used fields
// are kept behind the extras pointer.
type message struct {
	kind     messageKind
	ok       bool
	nodeID   uint64 // id of the other node
	proposal *proposal
	raft     *pb.Message
	peer     *peerFrame
	read     func(uint64, error)
	err      error
	*extras
}

// extras holds the fields of infrequent messages.
type extras struct {
	grant      func(Grant, error)
	out        Outbox
	session    int64
	password   string
	timeoutMs  int32
	leadership func(Leadership)
	register   *registering
	resigned   func()
	deadlines  func([]time.Time, [][]int64)
	request    membership.Request
	reply      func([]byte)
	response   []byte
	purpose    membership.Purpose
	cluster    func(Cluster, error)
	fault      func(error)
	snapshot   *writtenSnapshot
	incoming   *repair.Snapshot
	backup     *backupJob
	began      time.Duration
	restore    *restoring
	frame      []byte
	trusted    raftlog.SnapshotID
	call       func(*owner)
}

// take handles one message.
func (o *owner) take(m *message) {
	switch m.kind {
	case msgPropose:
		o.writes.accept(m.proposal)
	case msgReattach:
		o.sessions.reattach(m)
	case msgReadIndex:
		o.reads.add(m.read)
	case msgLeadership:
		o.roles = append(o.roles, m.leadership)
		m.leadership(o.leadership())
	case msgRegister:
		o.sessions.register(m.register)
	case msgReceive:
		o.takeRaft(m)
	case msgPeer:
		o.noteContact(m.nodeID)
		o.takePeer(m.nodeID, m.peer)
	case msgUnreachable:
		o.unreachable(m.nodeID)
	case msgGone:
		o.gone(m.nodeID)
	case msgResign:
		o.elections.resign(m.resigned)
	case msgSnapshotReceived:
		o.snapshotReceived(m)
	case msgSnapshotSent:
		o.snapshotSent(m.nodeID, m.ok)
	case msgFlushed:
		o.flushed(m.err)
	case msgSnapshotWritten:
		o.snap.written(m.snapshot, m.err)
	case msgBackup:
		o.snap.backUp(m.backup)
	case msgBackupWritten:
		o.snap.backupWritten(m.backup, m.began, m.err)
	case msgRestore:
		o.restoreBegin(m.restore)
	case msgRestoreFrame:
		o.restoreResume(m.restore, m.restore.Read(m.frame, m.err))
	case msgDistrusted:
		o.distrusted(m.err)
	case msgTrusted:
		o.trusted(m.trusted, m.err)
	case msgDeadlines:
		o.sessions.deadlines(m.deadlines)
	case msgRequest:
		o.respond(&m.request, m.reply)
	case msgResponse:
		o.do(o.members.HandleResponse(m.nodeID, m.purpose, m.response, m.err))
		o.again = o.again || o.members.DiskDue()
	case msgCluster:
		o.cluster(m.cluster)
	case msgTransfer:
		o.transfer(m.nodeID, m.fault)
	case msgCall:
		m.call(o)
	case msgClose:
		o.end(ErrClosed)
	}
}

// refuse fails a message that arrived after the ensemble stopped.
func (o *owner) refuse(m *message) {
	err := o.e.refusal()
	switch m.kind {
	case msgPropose:
		m.proposal.done(Applied{}, err)
	case msgReattach:
		m.grant(Grant{}, err)
	case msgReadIndex:
		m.read(0, err)
	case msgRegister:
		m.register.done(Registered{}, err)
	case msgDeadlines:
		m.deadlines(nil, nil)
	case msgResign:
		m.resigned()
	case msgRequest:
		m.reply(nil)
	case msgBackup, msgBackupWritten:
		o.snap.backedUp(m.backup, err)
	case msgRestore:
		m.restore.done(0, err)
	case msgCluster:
		m.cluster(Cluster{}, err)
	case msgTransfer:
		m.fault(err)
	}
}
