package znode

import (
	"testing"

	"cairn/engine/ensemble/jute"
)

func TestSessionKeyAppliesOnlyToLaterSessions(t *testing.T) {
	tree := New()
	tree.Apply(&Entry{Kind: KindSetSecret, Flags: FlagInternal, Data: []byte("0123456789abcdef")})
	passwords := map[int64][16]byte{}
	openBoth := func() []int64 {
		global := tree.Apply(&Entry{Kind: KindCreateSession, TimeoutMs: 1000, NodeID: 3}).Session
		ids := []int64{global, tree.LocalSessionID(3, 0x123456789abcdef0)}
		for _, id := range ids {
			passwords[id] = tree.Password(id)
		}
		return ids
	}
	openBoth()
	for _, name := range []string{"1", "2"} {
		stolen := restored(t, tree)
		ops := []jute.Op{
			{Type: OpEnsure, Path: PathSessionKeys},
			{Type: jute.OpCreate2, Path: PathSessionKeys + "/" + name, Data: []byte("key " + name), ACL: jute.OpenACL()},
		}
		if o := tree.Apply(&Entry{Kind: KindMulti, Flags: FlagInternal, Ops: ops}); o.Err != jute.OK {
			t.Fatal(o.Err)
		}
		for _, id := range openBoth() {
			if stolen.Password(id) == passwords[id] {
				t.Errorf("a copy from before key %s has the password of session %#x", name, id)
			}
		}
	}
	back := restored(t, tree)
	for id, p := range passwords {
		if !back.CheckPassword(id, p[:]) {
			t.Errorf("session %#x has lost its password", id)
		}
	}
}
