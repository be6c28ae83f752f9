package znode

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
)

// PathSessionKeys has one child for each rotation of the key from which session passwords are
// derived. A child's data is a random key, which applies to the sessions that are opened after the
// child's creation. Keys are never deleted, because a session keeps its password for life. Older
// releases ignore the keys, so a child needs feature.SessionKeys.
const PathSessionKeys = PathSecret + "/session-keys"

// A global session's id has the zxid of its creation, and so selects its key. A local session has no
// zxid. Its id has a tag of the key instead, between LocalBit and the counter.
const (
	localCounterMask = 1<<32 - 1
	localTagMask     = (LocalBit - 1) &^ localCounterMask
)

// Password returns a session's password: the HMAC-SHA256 of the session id and its key under the
// cluster's secret, truncated to 16 bytes. It is derived on demand and never stored. ZooKeeper's
// password has the same length, but can be computed from the session id alone.
func (t *Tree) Password(session int64) [16]byte {
	m := hmac.New(sha256.New, t.secret)
	m.Write(binary.BigEndian.AppendUint64(nil, uint64(session)))
	m.Write(t.sessionKey(session))
	return [16]byte(m.Sum(nil))
}

// CheckPassword reports whether passwd is the session's password. The comparison takes constant
// time.
func (t *Tree) CheckPassword(session int64, passwd []byte) bool {
	want := t.Password(session)
	return hmac.Equal(want[:], passwd)
}

// LocalSessionID returns the id of a server's new local session, given a counter of those sessions.
func (t *Tree) LocalSessionID(serverID, counter uint64) int64 {
	low := int64(counter & (LocalBit - 1))
	if key := t.newestSessionKey(func(nodeID) bool { return true }); key != nil {
		low = localTag(key) | low&localCounterMask
	}
	return int64(serverID&0x7f)<<56 | LocalBit | low
}

// sessionKey returns nil for a session from before the first rotation.
func (t *Tree) sessionKey(session int64) []byte {
	return t.newestSessionKey(func(key nodeID) bool {
		if session&LocalBit != 0 {
			return localTag(t.data(key)) == session&localTagMask
		}
		return t.node(key).czxid < session&(LocalBit-1)
	})
}

// newestSessionKey returns the newest key that matches, or nil.
func (t *Tree) newestSessionKey(matches func(nodeID) bool) []byte {
	parent := t.find(PathSessionKeys)
	if parent == 0 {
		return nil
	}
	var newest nodeID
	for c := t.node(parent).first; c != 0; c = t.node(c).next { // in order of creation
		if matches(c) {
			newest = c
		}
	}
	if newest == 0 {
		return nil
	}
	return t.data(newest)
}

func localTag(key []byte) int64 {
	sum := sha256.Sum256(key)
	return int64(binary.BigEndian.Uint64(sum[:]) & localTagMask)
}
