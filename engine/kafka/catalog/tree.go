package catalog

import "errors"

// Errors returned by a Tree. The implementation of Tree translates the ensemble's errors to these,
// and callers test them with errors.Is.
var (
	// ErrNoNode, ErrNodeExists, ErrBadVersion and ErrNotEmpty are the result of a failed operation
	// in a Multi. None of that Multi's operations is applied.
	ErrNoNode     = errors.New("no such znode")
	ErrNodeExists = errors.New("znode exists")
	ErrBadVersion = errors.New("znode version mismatch")
	ErrNotEmpty   = errors.New("znode has children")
	// ErrRolledBack marks the operations of a failed Multi that would have succeeded.
	ErrRolledBack = errors.New("rolled back because another operation of the multi failed")
	// ErrNotLeader, ErrNoQuorum, ErrBusy, ErrFull and ErrClosed mean that nothing was applied. A
	// retry may succeed after ErrBusy, but not after ErrFull, which means that the znode tree is at
	// its size limit.
	ErrNotLeader = errors.New("this node is not the leader")
	ErrNoQuorum  = errors.New("no quorum")
	ErrBusy      = errors.New("too many requests in flight")
	ErrFull      = errors.New("the replicated tree is full")
	ErrClosed    = errors.New("closed")
	// ErrUncertain means that the write may or may not have been applied. To find out, call
	// ReadIndex and then read the tree.
	ErrUncertain = errors.New("outcome unknown")
)

// Tree is the broker's interface to the replicated znode tree. No method blocks. Callbacks run on
// the goroutine that applies raft entries, so they must only post a message or publish a value.
type Tree interface {
	// Read returns a znode from this node's copy of the tree. The returned data is shared and must
	// not be modified.
	Read(path string) (data []byte, version int32, ok bool)
	// Multi applies the operations atomically, and takes ownership of them. It calls done exactly
	// once, after the resulting changes have been delivered to every subscriber. The err passed to
	// done is nil only if the operations were applied. If the tree applied or rejected the
	// operations, results has one element per operation.
	Multi(ops []Op, done func(results []OpResult, err error))
	// ReadIndex calls done(nil) once this node has applied everything that was committed before the
	// call.
	ReadIndex(done func(err error))
	// Subscribe first delivers the current state below prefix, as one batch with Reset set. It then
	// delivers the changes below prefix in order, with one call per applied batch.
	Subscribe(prefix string, f func(Batch))
	// Leadership calls f with the current leadership state, and again whenever it changes.
	Leadership(f func(Leadership))
	// Register creates an ephemeral znode that is tied to this node's session. If the znode is left
	// over from before a restart, it is atomically replaced, so that it gets a new czxid. (To
	// change the data but keep the czxid, use Multi.) The done callback is called once, with the
	// result of the first attempt to create the znode.
	Register(r Registration, done func(err error))
}

// Leadership says whether this node leads the ensemble.
type Leadership struct {
	Leader bool
	// Term is the raft term to which Leader refers. It never decreases.
	Term uint64
}

// Registration is an ephemeral znode that is tied to its node's session.
type Registration struct {
	Path string
	Data []byte
}

// OpKind is the kind of one operation of a Multi.
type OpKind uint8

// The kinds of operation.
const (
	// create a persistent znode; fails with ErrNodeExists, or ErrNoNode if the parent is missing
	OpCreate OpKind = iota
	OpSet           // replace the data
	OpDelete        // delete the znode; fails with ErrNotEmpty if it has children
	OpCheck         // compare the version only
)

// String returns the operation's name, as used in errors and test scripts.
func (k OpKind) String() string {
	switch k {
	case OpCreate:
		return "create"
	case OpSet:
		return "set"
	case OpDelete:
		return "delete"
	case OpCheck:
		return "check"
	}
	return "unknown"
}

// AnyVersion as an Op's version matches every version of an existing znode.
const AnyVersion int32 = -1

// Op is one operation of a Multi.
type Op struct {
	Kind    OpKind
	Path    string
	Data    []byte // OpCreate, OpSet
	Version int32  // OpSet, OpDelete, OpCheck; AnyVersion matches all
}

// Size returns a generous upper estimate of the bytes that the operation adds to a raft entry.
func (o Op) Size() int { return len(o.Path) + len(o.Data) + 64 }

// OpResult is the outcome of one operation.
type OpResult struct {
	Err     error // nil, or one of the errors above
	Version int32 // the znode's version after OpCreate or OpSet
}

// ChangeKind says what happened to a znode.
type ChangeKind uint8

// The kinds of change.
const (
	Created ChangeKind = iota
	Changed            // the data was set
	Deleted
)

// Change is one change of one znode. Data is immutable once delivered.
type Change struct {
	Kind    ChangeKind
	Path    string
	Data    []byte
	Version int32 // data version after the change
	Czxid   int64 // zxid that created the znode
	Mzxid   int64 // zxid of the last change; 0 means the batch's Zxid
}

// Batch holds the changes of one applied batch of raft entries, in order.
type Batch struct {
	// Zxid is the last applied zxid.
	Zxid int64
	// Reset means that Changes is the complete current state, and replaces all earlier state. All
	// changes are then Created, with parents before children.
	Reset   bool
	Changes []Change
}
