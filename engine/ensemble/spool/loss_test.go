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
	session := tree.Apply(&znode.Entry{Kind: znode.KindCreateSession, TimeoutMs: 1000}).Session
	for _, z := range znodes {
		path, data, _ := strings.Cut(z, " ")
		create := jute.Op{Type: jute.OpCreate, Path: path, Data: []byte(data), ACL: jute.OpenACL()}
		if o := tree.Apply(&znode.Entry{Kind: znode.KindOp, Session: session, Ops: []jute.Op{create}}); o.Err != jute.OK {
			t.Fatalf("create %s: %v", path, o.Err)
		}
	}
	return tree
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
		"no quota":       {[]string{"/app a"}, Loss{Deleted: 1}},
		"other limits":   {withQuota("a", "count=9,bytes=-1"), Loss{Overwritten: 1}},
		"other usage":    {withQuota("longer", "count=5,bytes=-1"), Loss{Overwritten: 1}}, // only /app
	} {
		if got := lossOf(treeOf(t, current...), backupOf(t, treeOf(t, c.saved...))); got != c.want {
			t.Errorf("a backup with %s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestLossCountsAClientsZnodesUnderZooKeeper(t *testing.T) {
	current := treeOf(t, "/zookeeper/mine", "/zookeeper/quota/note text")
	if got, want := lossOf(current, backupOf(t, treeOf(t))), (Loss{Deleted: 2}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
