package spool

import (
	"bytes"
	"strings"
	"testing"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

// treeOf creates znodes that are given as "path data", parents first.
func treeOf(t *testing.T, znodes ...string) *znode.Tree {
	t.Helper()
	tree := znode.New()
	for _, z := range znodes {
		path, data, _ := strings.Cut(z, " ")
		apply(t, tree, jute.Op{Type: jute.OpCreate, Path: path, Data: []byte(data), ACL: jute.OpenACL()})
	}
	return tree
}

func apply(t *testing.T, tree *znode.Tree, op jute.Op) {
	t.Helper()
	session := tree.Apply(&znode.Entry{Kind: znode.KindCreateSession, TimeoutMs: 1000}).Session
	if o := tree.Apply(&znode.Entry{Kind: znode.KindOp, Session: session, Ops: []jute.Op{op}}); o.Err != jute.OK {
		t.Fatalf("%+v: %v", op, o.Err)
	}
}

func backupOf(t *testing.T, tree *znode.Tree) *znode.Backup {
	t.Helper()
	cut, err := tree.CutBackup()
	if err != nil {
		t.Fatal(err)
	}
	defer cut.Close()
	var file bytes.Buffer
	if err := cut.CopyTo(&file, 4096); err != nil {
		t.Fatal(err)
	}
	backup, err := znode.ReadBackup(&file, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	return backup
}

func TestLossCountsQuotaLimitsButNotTheirUsage(t *testing.T) {
	withQuota := func(data, limits string) []string {
		const dir = "/zookeeper/quota/app"
		return []string{"/app " + data, dir, dir + "/zookeeper_limits " + limits, dir + "/zookeeper_stats"}
	}
	current := withQuota("a", "count=5,bytes=-1")
	for name, c := range map[string]struct {
		saved []string
		want  Loss
	}{
		"the same quota": {current, Loss{}},
		"no quota":       {[]string{"/app a"}, Loss{Deleted: 3}},
		"other limits":   {withQuota("a", "count=9,bytes=-1"), Loss{Overwritten: 1}},
		"other usage":    {withQuota("longer", "count=5,bytes=-1"), Loss{Overwritten: 1}}, // only /app
	} {
		if got := lossOf(treeOf(t, current...), backupOf(t, treeOf(t, c.saved...))); got != c.want {
			t.Errorf("a backup with %s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestLossCountsAClientsZnodesUnderZooKeeper(t *testing.T) {
	current := treeOf(t, "/zookeeper/mine", "/zookeeper/quota/note")
	if got, want := lossOf(current, backupOf(t, treeOf(t))), (Loss{Deleted: 2}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestLossCountsAChangedACLOfTheZnodesThatEveryTreeHas(t *testing.T) {
	for _, path := range []string{"/", "/zookeeper", "/zookeeper/quota"} {
		current, protected := treeOf(t), treeOf(t)
		apply(t, protected, jute.Op{Type: jute.OpSetACL, Path: path, ACL: jute.ReadACL(), Version: -1})
		if got, want := lossOf(protected, backupOf(t, current)), (Loss{ACLs: 1}); got != want {
			t.Errorf("%s is protected: got %+v, want %+v", path, got, want)
		}
		if got := lossOf(current, backupOf(t, protected)); got != (Loss{}) {
			t.Errorf("%s is unchanged: got %+v", path, got)
		}
	}
}
