package znode

import (
	"testing"

	"cairn/engine/ensemble/jute"
)

func TestReapAfterAStepBackSparesARefreshedZnode(t *testing.T) {
	tree, as := open()
	as.Flags = FlagExtendedTypes
	reap := Entry{Kind: KindReap, Flags: FlagInternal}
	for _, path := range []string{"/old", "/refreshed"} {
		as.TimeMs, as.Ops = 9000, []jute.Op{{Type: jute.OpCreateTTL, Path: path, ACL: jute.OpenACL(), Flags: int32(jute.PersistentTTL), TTL: 100}}
		tree.Apply(as)
		reap.Ops = append(reap.Ops, jute.Op{Type: jute.OpDeleteContainer, Path: path})
	}
	as.TimeMs, as.Ops = -1000, []jute.Op{{Type: jute.OpSetData, Path: "/refreshed", Version: -1}}
	tree.Apply(as)
	if r := tree.Apply(&reap).Results; r[0].Err != jute.OK || r[1].Err != jute.BadVersion {
		t.Errorf("the results are %+v", r)
	}
}
