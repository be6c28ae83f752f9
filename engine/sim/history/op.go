package history

import "time"

// Kind is the type of an operation.
type Kind uint8

// The kinds of operations.
const (
	// Create creates Path with Value, or fails with NodeExists.
	Create Kind = iota
	// Set is a setData of Value with the expected Version; -1 matches any.
	Set
	// Delete is a delete with the expected Version; -1 matches any.
	Delete
	// Read is a getData, served from the tree of the node that the client is connected to.
	Read
	// SyncRead is a sync followed by a getData on the same connection, which is linearizable. Only
	// the getData's response is recorded. If the sync fails, the operation has no response.
	SyncRead
	// Exists is an exists request.
	Exists
	// Children is getChildren2.
	Children
	// CreateSequential creates a sequential znode with the prefix Path. Result.Name is its full
	// path.
	CreateSequential
	// Multi applies all of its Parts or none.
	Multi
	// Acquire means that a client has obtained a lock with ZooKeeper's lock recipe: it has found
	// that its own znode is the first child of the lock znode at Path. Result.Name and Result.Czxid
	// identify the client's znode, and Result.Zxid comes from the response that showed it to be
	// first. The underlying requests may also be recorded as operations of their own.
	Acquire
	// Release releases a lock by deleting the holder's znode at Path.
	Release
	// Other is a request, such as a ping or a close, to which only the ordering rules apply.
	Other
	kinds
)

var kindNames = [kinds]string{
	"create", "set", "delete", "read", "sync+read", "exists", "children", "create-sequential", "multi", "acquire", "release", "other",
}

// String returns the kind's name.
func (k Kind) String() string { return kindNames[k] }

// writes reports whether the operation is a transaction with its own zxid.
func (k Kind) writes() bool {
	return k == Create || k == Set || k == Delete || k == CreateSequential || k == Multi || k == Release
}

// Part is one operation of a Multi: Create, Set, Delete, or Check.
type Part struct {
	Kind    Kind
	Check   bool // the part only checks Version; Kind is ignored
	Path    string
	Value   string
	Version int32
}

// Watch is the type of watch that a read sets.
type Watch uint8

// The watches.
const (
	NoWatch Watch = iota
	// DataWatch is set by getData and exists requests. An exists request sets it even if the znode
	// is missing.
	DataWatch
	// ChildWatch is set by getChildren.
	ChildWatch
)

// Code is ZooKeeper's error code in a response. Any code not listed here means that the operation
// had no effect.
type Code int32

// The error codes that the checks distinguish.
const (
	OK         Code = 0
	NoNode     Code = -101
	BadVersion Code = -103
	NodeExists Code = -110
	NotEmpty   Code = -111
)

// Result is a response. Fields that the response lacks are zero and are not checked, except for
// Code and Value, whose zero values are meaningful.
type Result struct {
	Code Code
	// Zxid is the zxid in the response header. For a write it is the write's own zxid, and for a
	// read the last zxid applied to the tree.
	Zxid int64
	// Name is the path of a created sequential znode or, for Acquire, of the znode that holds the
	// lock.
	Name string
	// Value and Version are the result of a Read. Set returns a Version too.
	Value   string
	Version int32
	// Czxid, Mzxid and Pzxid come from the znode's Stat.
	Czxid, Mzxid, Pzxid int64
	// Children is the result of a Children operation, in any order.
	Children []string
}

// Op is one request and its response, if there was one. An operation without a response may have
// taken effect at any time after it was sent, or not at all.
type Op struct {
	// Client identifies the client. One client may use several sessions in turn, and sees its
	// responses in order across all of them.
	Client int
	// Session is the session id. Conn is the number of the client's connection, counted from 1.
	Session int64
	Conn    int
	// Order is the request's position on its connection, counted from 1. If it is 0, the position
	// is unknown and the order of responses is not checked.
	Order  int
	NodeID uint64
	Kind   Kind
	Path   string
	Value  string
	// Version is the expected version for Set and Delete.
	Version   int32
	Ephemeral bool
	Parts     []Part
	Watch     Watch

	// The Recorder sets the remaining fields.
	Invoked, Returned time.Duration
	Result            Result
	// invoked and returned are positions in the recorded history. returned is 0 while there is no
	// response.
	invoked, returned int
}

// Known reports whether the operation got a response.
func (o *Op) Known() bool { return o.returned != 0 }

// done reports whether the operation is known to have succeeded.
func (o *Op) done() bool { return o.Known() && o.Result.Code == OK }

// before reports whether o returned before p was invoked.
func (o *Op) before(p *Op) bool { return o.Known() && o.returned < p.invoked }

// EventKind is the type of a client event: a change of connection or session state, or a watch
// notification.
type EventKind uint8

// The kinds of events.
const (
	// Connected means that a connection has created or resumed the session. Timeout is the
	// negotiated session timeout.
	Connected EventKind = iota
	// Rearmed means that the client has restored its watches by sending setWatches, with the last
	// zxid that it saw, as the first request on this connection. Without that, watches end with
	// their connection.
	Rearmed
	// Disconnected means that the connection was lost.
	Disconnected
	// Expired means that a server has reported the session as expired.
	Expired
	// Closed means that the client has closed the session.
	Closed
	// Fired is a watch notification, described by Path, Type and Zxid.
	Fired
	eventKinds
)

var eventNames = [eventKinds]string{"connected", "rearmed", "disconnected", "expired", "closed", "event"}

// String returns the kind's name.
func (k EventKind) String() string { return eventNames[k] }

// EventType is ZooKeeper's code for the type of a watch notification.
type EventType int32

// The notifications.
const (
	NodeCreated         EventType = 1
	NodeDeleted         EventType = 2
	NodeDataChanged     EventType = 3
	NodeChildrenChanged EventType = 4
)

// Event is one event that a client observed.
type Event struct {
	Client  int
	Session int64
	Conn    int
	NodeID  uint64
	Kind    EventKind
	Timeout time.Duration
	Type    EventType
	Path    string
	// Zxid is the transaction that fired the watch. It is 0 or less if the server does not report
	// it, as for events triggered by setWatches.
	Zxid int64

	// The Recorder sets the remaining fields.
	At  time.Duration
	seq int
}
