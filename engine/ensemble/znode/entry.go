package znode

import (
	"cairn/engine/ensemble/jute"
)

// RulesVersion is the highest rules version that this build supports. The rules version identifies
// the semantics with which entries are applied. The tree stores the version in effect, and a
// committed entry raises it once every member supports the new one.
const RulesVersion = 1

// Kind is the type of an Entry.
type Kind uint8

// The entry kinds. Their values are stored on disk, so only append new ones.
const (
	// KindOp is a single write, Ops[0].
	KindOp Kind = 1
	// KindMulti applies Ops atomically.
	KindMulti Kind = 2
	// KindCreateSession opens a session with the timeout TimeoutMs, attached to the server Box. The
	// outcome has the session id. If Session is set, the entry instead upgrades that local session
	// (see LocalBit) to a global one, and succeeds if it is already global.
	KindCreateSession Kind = 3
	// KindCloseSession closes Session and deletes its ephemerals. An unknown session is not an
	// error.
	KindCloseSession Kind = 4
	// KindMoveSession attaches Session to the server Box, and sets its timeout unless TimeoutMs is
	// 0. Later writes through other servers fail with SessionMoved.
	KindMoveSession Kind = 5
	// KindExpireSession closes Session if it is still attached to the server Box. A session that
	// has moved since the expiry was proposed is evidently alive.
	KindExpireSession Kind = 6
	// KindReap deletes expired container and TTL znodes. Ops have the type deleteContainer, and
	// each znode is deleted only if it is still expired. NeverUsedMs is the age at which a
	// container that never had a child expires (0 for never).
	KindReap Kind = 7
	// KindRegister registers the server Box, and applies Ops atomically under the server's own
	// session. A new Incarnation first closes the previous session, deletes its ephemerals, and
	// opens a new session. An Incarnation lower than the registered one fails with BadVersion.
	KindRegister Kind = 8
	// KindExpireBox closes the session of the server Box, if that session still has Incarnation.
	KindExpireBox Kind = 9
	// KindSetRules raises the rules version to Rules. The version is never lowered.
	KindSetRules Kind = 10
	// KindSetSecret sets the cluster's session secret to Data. It fails with NodeExists if the
	// secret is already set.
	KindSetSecret Kind = 11
	// KindReconfig sets /zookeeper/config to Data plus a final line "version=<zxid in hex>", unless
	// Data is nil, and applies Ops as internal writes. It comes from a client's reconfig or from
	// the leader itself. The leader computes Data and Ops from the client's request. If it rejects
	// the request, Ops is a single OpError whose Version holds the error code.
	KindReconfig Kind = 12
	// KindAdvanceZxid raises the tree's zxid to at least Zxid before the entry takes its own. It is
	// used after an import, a restore or a recovery.
	KindAdvanceZxid Kind = 13
	// KindNoop consumes a zxid and changes nothing else.
	KindNoop Kind = 14
	// KindStage stages the next part of a backup alongside the tree; Data is built by StageData.
	// Part 0 discards any previously staged backup. A part that is out of order fails with
	// BadVersion, and a malformed part with BadArguments.
	KindStage Kind = 15
	// KindSwap replaces the users' znodes with the staged backup that Data identifies, and closes
	// all client sessions. Its zxid is at least 2^32 above those of the tree and the backup. An
	// incomplete backup fails with BadVersion, and one that is not a valid tree with BadArguments;
	// the znodes are then unchanged.
	KindSwap Kind = 16
	// KindUnstage discards the staged backup that Data identifies.
	KindUnstage Kind = 17
	kindEnd     Kind = 18
)

// Flags are options that affect how an entry is applied. The leader sets them from its own
// configuration, so that differently configured servers still get the same result.
type Flags uint32

// The flags. Their values are stored on disk.
const (
	// FlagInternal marks a write by cairn itself, which needs no session, bypasses ACLs and may
	// modify /cairn. It is never set on a client's request.
	FlagInternal Flags = 1 << iota
	// FlagExtendedTypes is zookeeper.extendedTypesEnabled. Without it, createTTL fails with
	// Unimplemented.
	FlagExtendedTypes
	// FlagEnforceQuota is enforceQuota: a write that exceeds a hard limit fails with QuotaExceeded.
	FlagEnforceQuota
	// FlagSkipACL is zookeeper.skipACL. /cairn stays protected.
	FlagSkipACL
	// FlagSASL and FlagX509 mean that the corresponding authentication provider is configured.
	// Otherwise an ACL with that scheme fails with InvalidACL, as in ZooKeeper.
	FlagSASL
	FlagX509
	// FlagLocal marks a write from a local session. Session is 0, and creating an ephemeral fails.
	FlagLocal
	flagEnd
)

// OpEnsure creates the znode at Path and any missing parents as persistent znodes with the op's
// ACL. Data is used only if the znode at Path is created; existing znodes are unchanged. It is
// allowed only in internal entries.
const OpEnsure jute.OpCode = -100

// Entry is one replicated request.
type Entry struct {
	Kind  Kind
	Flags Flags
	// Rules is the rules version that the entry requires. If the tree's version is lower, the entry
	// fails with Unimplemented.
	Rules uint32
	// TimeMs is the leader's time in Unix milliseconds. The tree's time never decreases, so an
	// earlier value is treated as the tree's current time.
	TimeMs int64
	// Session is the requesting session, or 0 for internal entries and local sessions. For
	// KindExpireSession it is the session to expire, and for KindCreateSession the session to
	// upgrade.
	Session int64
	// Box is the id of the server that the session is attached to, or that sent the request. 0
	// skips the check for a moved session.
	Box uint64
	// Auth holds the connection's ids: its IP address, its authenticated identities, and
	// ("super","") for the superuser.
	Auth []jute.ID
	// Ops is used by KindOp, KindMulti, KindReap, KindRegister and KindReconfig.
	Ops []jute.Op

	TimeoutMs   int32  // KindCreateSession, KindMoveSession; for KindRegister, display only
	Incarnation uint64 // KindRegister, KindExpireBox; increases with every restart
	NeverUsedMs int64  // KindReap
	Zxid        int64  // KindAdvanceZxid
	Data        []byte // KindSetSecret, KindReconfig, KindStage, KindSwap, KindUnstage
}

// Op returns the opcode of the client request that the entry represents, or 0 if it has none.
func (e *Entry) Op() jute.OpCode {
	switch e.Kind {
	case KindOp:
		if len(e.Ops) == 1 {
			return e.Ops[0].Type
		}
	case KindMulti:
		return jute.OpMulti
	case KindReconfig:
		return jute.OpReconfig
	case KindCreateSession:
		return jute.OpCreateSession
	case KindCloseSession, KindExpireSession:
		return jute.OpCloseSession
	}
	return 0
}

func (e *Entry) has(f Flags) bool { return e.Flags&f != 0 }

// access returns the entry's credentials for ACL checks.
func (e *Entry) access() Access {
	return Access{IDs: e.Auth, Internal: e.has(FlagInternal), SkipACL: e.has(FlagSkipACL)}
}

// Access holds the credentials for a read or a write: a connection's ids, or internal access.
type Access struct {
	IDs      []jute.ID
	Internal bool // cairn itself, which may access everything
	SkipACL  bool // zookeeper.skipACL: ACLs are ignored, but /cairn stays protected
	Barred   bool // unauthenticated in a cluster with users: /cairn/kafka is hidden

	asked map[aclCheck]bool // cached results for long ACL lists; nil disables caching
}

// Remembering returns a copy of a that caches the results of checks against long ACL lists. The
// copy is valid only until the tree's lock is released.
func (a Access) Remembering() Access {
	a.asked = make(map[aclCheck]bool)
	return a
}

// Box returns the internal Access, which bypasses all checks.
func Box() Access { return Access{Internal: true} }
