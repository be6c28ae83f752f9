package znode

import (
	"bytes"
	"errors"
	"testing"

	"cairn/engine/ensemble/jute"
)

// backupWithout returns a backup that lacks some znodes, but has their descendants.
func backupWithout(t testing.TB, tree *Tree, paths ...string) *bytes.Buffer {
	t.Helper()
	cut, err := tree.CutBackup()
	if err != nil {
		t.Fatal(err)
	}
	defer cut.Close()
	cut.backup.config = 0
	for _, path := range paths {
		cut.saved[tree.find(path)] = preimage{}
	}
	var stream bytes.Buffer
	if err := cut.CopyTo(&stream, 4096); err != nil {
		t.Fatal(err)
	}
	return &stream
}

func TestABackupWithChildrenOfTheConfigZnodeOpens(t *testing.T) {
	tree, as := open()
	as.Flags = FlagSkipACL
	for _, path := range []string{pathConfig + "/a", "/app", pathConfig + "/a/b", "/app/x", pathConfig + "/c"} {
		as.Ops = []jute.Op{{Type: jute.OpCreate, Path: path, Data: []byte(path), ACL: jute.OpenACL()}}
		if o := tree.Apply(as); o.Err != jute.OK {
			t.Fatal(o.Err)
		}
	}
	want, err := ReadBackup(bytes.NewReader(backupStream(t, tree, 4096)), 0)
	if err != nil {
		t.Fatal(err)
	}
	got, err := ReadBackup(backupWithout(t, tree, pathConfig), 0)
	if err != nil {
		t.Fatal(err)
	}
	if got.Strays() != 3 || got.Nodes() != want.Nodes() || got.t.Digest() != want.t.Digest() {
		t.Errorf("got %d znodes and %d strays, want the %d znodes of a new backup and 3", got.Nodes(), got.Strays(), want.Nodes())
	}
	if got.facts.recount {
		t.Error("the quotas would be counted again")
	}
	if _, err := ReadBackup(backupWithout(t, tree, pathConfig, "/app"), 0); !errors.Is(err, ErrSnapshot) {
		t.Errorf("with two missing parents: got %v, want ErrSnapshot", err)
	}
}
