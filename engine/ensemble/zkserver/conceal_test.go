package zkserver

import (
	"crypto"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"cairn/engine/auth"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

func (b *node) writeInternal(t *testing.T, op jute.Op) {
	t.Helper()
	done := make(chan jute.Code, 1)
	b.e.Propose(ensemble.Write{Entry: znode.Entry{Kind: znode.KindOp, Flags: znode.FlagInternal, Ops: []jute.Op{op}}},
		func(a ensemble.Applied, _ error) { done <- a.Err })
	if code := <-done; code != jute.OK {
		t.Fatalf("%v %s: %v", op.Type, op.Path, code)
	}
}

// observeSecrets returns everything that a super user can learn by sending every request about the
// paths at and around /cairn/secret.
func (b *node) observeSecrets(t *testing.T) (seen []string) {
	t.Helper()
	request := func(op jute.OpCode, path string) {
		c := b.connect(t, 4000)
		defer c.conn.Close()
		c.must(jute.XidAuth, jute.OpAuth, (&jute.AuthPacket{Scheme: "digest", Auth: []byte("super:pw")}).Append(nil))
		text, _ := c.reported(op, everything[op].body(path))
		if op == jute.OpSetWatches || op == jute.OpSetWatches2 || op == jute.OpExists {
			for _, kind := range []jute.WatcherType{jute.WatcherData, jute.WatcherChildren} {
				more, _ := c.reported(jute.OpCheckWatches, typeBody(path, int32(kind)))
				text += more
			}
		}
		seen = append(seen, fmt.Sprint(op, " ", path, " ", text))
	}
	for op := range everything {
		if op == jute.OpSASL || op == jute.OpCloseSession {
			continue // they have no path
		}
		for _, path := range []string{"/cairn", "/cairn/secret", "/cairn/secret/users/anna", "//cairn/secret", "/zookeeper/quota/cairn/zookeeper_stats"} {
			if op != jute.OpDelete || !znode.InCairnQuota(path) { // a client may remove such a quota
				request(op, path)
			}
		}
	}
	request(jute.OpGetAllChildrenNumber, "/")
	c := b.connect(t, 4000)
	for _, path := range []string{"/cairn/secret/users/anna", "/cairn/secret/users/bert"} {
		q := jute.SetWatchesRequest{RelativeZxid: 1 << 60, Data: []string{path}, Child: []string{path}}
		first, _ := c.reported(jute.OpSetWatches, q.Append(nil))
		second, _ := c.reported(jute.OpRemoveWatches, typeBody(path, int32(jute.WatcherAny)))
		seen = append(seen, "restored watches "+first+second)
	}
	s := b.Stats()
	seen = append(seen, fmt.Sprint("statistics ", s.Nodes, s.DataBytes, s.Ephemerals))
	slices.Sort(seen)
	return seen
}

func TestNothingRevealsTheSecretSubtree(t *testing.T) {
	b := startWith(t, func(c *Config) { c.SuperDigest = Digest(crypto.SHA1, "super:pw") }, func(*Deps) {})
	b.writeInternal(t, jute.Op{Type: znode.OpEnsure, Path: "/cairn/kafka"})
	for _, name := range []string{"zookeeper_limits", "zookeeper_stats"} { // as a client of an earlier release could
		b.writeInternal(t, jute.Op{Type: znode.OpEnsure, Path: "/zookeeper/quota/cairn/" + name})
	}
	const quota = "/zookeeper/quota/cairn/secret"
	if _, code := b.unauthenticated(t, jute.OpCreate, createBody(quota, nil, jute.Persistent)); code != jute.NoAuth {
		t.Errorf("create %s: %v", quota, code)
	}
	watcher := b.connect(t, 40_000)
	watcher.must(1, jute.OpAddWatch, typeBody("/", jute.AddWatchPersistentRecursive))
	watcher.must(2, jute.OpAddWatch, typeBody("/cairn/secret/users/anna", jute.AddWatchPersistent))
	watcher.must(3, jute.OpGetChildren, watchBody("/cairn", true))
	before := b.observeSecrets(t)
	quiet, _ := watcher.reported(jute.OpSync, pathBody("/"))

	b.writeInternal(t, jute.Op{Type: znode.OpEnsure, Path: "/cairn/secret/users/anna", Data: make([]byte, 5000)})
	b.writeInternal(t, jute.Op{Type: jute.OpSetData, Path: "/cairn/secret/users/anna", Data: make([]byte, 6000), Version: -1})

	if got, _ := watcher.reported(jute.OpSync, pathBody("/")); got != quiet {
		t.Errorf("a watch has fired:\n%s", got)
	}
	for i, after := range b.observeSecrets(t) {
		if after != before[i] {
			t.Errorf("without secrets: %s\nwith secrets: %s", before[i], after)
		}
	}
	s := b.Stats()
	for _, summary := range s.Summaries {
		if strings.HasSuffix(summary.Name, "_watch_count") && summary.Span.Count != 0 {
			t.Errorf("mntr shows %+v", summary)
		}
	}
	if s.ProposalSizes.Max >= 5000 {
		t.Errorf("srvr shows the size of a secret: %+v", s.ProposalSizes)
	}
}

func TestGuessesOfTheSuperDigestAreLimited(t *testing.T) {
	b := startWith(t, func(c *Config) { c.SuperDigest = Digest(crypto.SHA1, "super:pw") }, func(d *Deps) { d.Users = auth.New(new(auth.Memory)) })
	isSuper := func(from, password string) bool {
		return slices.Contains(b.digestIDs("super:"+password, netip.MustParseAddr(from)), jute.ID{Scheme: jute.SchemeSuper})
	}
	for i := range 100 {
		isSuper("192.0.2.1", fmt.Sprint(i))
	}
	if guesser, other := isSuper("192.0.2.1", "pw"), isSuper("192.0.2.2", "pw"); guesser || !other {
		t.Errorf("the right password counts at the guessing address: %v, at another address: %v", guesser, other)
	}
}
