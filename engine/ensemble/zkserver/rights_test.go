package zkserver

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net"
	"testing"

	"cairn/engine/auth"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/platform/listen"
)

// requested is a request about a node, what a client without rights to it is answered, and one
// with.
type requested struct {
	body          func(path string) []byte
	without, with jute.Code
}

var open = jute.OpenACL()

func one(op jute.Op) func(string) []byte {
	return func(path string) []byte {
		op.Path = path
		return op.AppendBody(nil)
	}
}

func several(types ...jute.OpCode) func(string) []byte {
	return func(path string) []byte {
		var ops []jute.Op
		for _, t := range types {
			ops = append(ops, jute.Op{Type: t, Path: path, Version: -1, ACL: open})
		}
		return jute.AppendMulti(nil, ops)
	}
}

// everything has an entry for each request that a client may send. Requests without a path are about
// the client itself.
var everything = map[jute.OpCode]requested{
	jute.OpCreate:               {one(jute.Op{Type: jute.OpCreate, ACL: open}), jute.NoAuth, jute.NodeExists},
	jute.OpCreate2:              {one(jute.Op{Type: jute.OpCreate2, ACL: open}), jute.NoAuth, jute.NodeExists},
	jute.OpCreateContainer:      {one(jute.Op{Type: jute.OpCreateContainer, ACL: open, Flags: int32(jute.Container)}), jute.NoAuth, jute.NodeExists},
	jute.OpCreateTTL:            {one(jute.Op{Type: jute.OpCreateTTL, ACL: open, Flags: int32(jute.PersistentTTL), TTL: 1000}), jute.NoAuth, jute.NodeExists},
	jute.OpDelete:               {one(jute.Op{Type: jute.OpDelete, Version: 7}), jute.NoAuth, jute.BadVersion},
	jute.OpSetData:              {one(jute.Op{Type: jute.OpSetData, Version: -1}), jute.NoAuth, jute.OK},
	jute.OpSetACL:               {one(jute.Op{Type: jute.OpSetACL, Version: 7, ACL: open}), jute.NoAuth, jute.BadVersion},
	jute.OpExists:               {func(p string) []byte { return watchBody(p, true) }, jute.NoAuth, jute.OK},
	jute.OpGetData:              {func(p string) []byte { return watchBody(p, true) }, jute.NoAuth, jute.OK},
	jute.OpGetChildren:          {func(p string) []byte { return watchBody(p, true) }, jute.NoAuth, jute.OK},
	jute.OpGetChildren2:         {func(p string) []byte { return watchBody(p, true) }, jute.NoAuth, jute.OK},
	jute.OpGetACL:               {pathBody, jute.NoAuth, jute.OK},
	jute.OpGetAllChildrenNumber: {pathBody, jute.NoAuth, jute.OK},
	jute.OpCheck:                {one(jute.Op{Type: jute.OpCheck, Version: -1}), jute.Unimplemented, jute.Unimplemented}, // in a multi alone
	jute.OpMulti:                {several(jute.OpCheck, jute.OpSetData), jute.OK, jute.OK},                               // with errors in its parts
	jute.OpMultiRead:            {several(jute.OpGetData, jute.OpGetChildren), jute.OK, jute.OK},                         // likewise
	jute.OpSync:                 {pathBody, jute.OK, jute.OK},
	jute.OpGetEphemerals:        {pathBody, jute.OK, jute.OK}, // the client's own
	jute.OpCheckWatches:         {func(p string) []byte { return typeBody(p, int32(jute.WatcherAny)) }, jute.NoWatcher, jute.OK},
	jute.OpRemoveWatches:        {func(p string) []byte { return typeBody(p, int32(jute.WatcherAny)) }, jute.NoWatcher, jute.OK},
	jute.OpAddWatch:             {func(p string) []byte { return typeBody(p, jute.AddWatchPersistent) }, jute.OK, jute.OK}, // nobody is told of what it may not read
	jute.OpSetWatches: {func(p string) []byte {
		q := jute.SetWatchesRequest{RelativeZxid: 1, Data: []string{p}, Exist: []string{p}, Child: []string{p}}
		return q.Append(nil)
	}, jute.OK, jute.OK},
	jute.OpSetWatches2: {func(p string) []byte {
		q := jute.SetWatches2Request{SetWatchesRequest: jute.SetWatchesRequest{RelativeZxid: 1, Data: []string{p}, Exist: []string{p}, Child: []string{p}}}
		return q.Append(nil)
	}, jute.OK, jute.OK},
	jute.OpReconfig:     {func(string) []byte { return (&jute.ReconfigRequest{CurConfigID: -1}).Append(nil) }, jute.ReconfigDisabled, jute.ReconfigDisabled},
	jute.OpWhoAmI:       {func(string) []byte { return nil }, jute.OK, jute.OK},
	jute.OpPing:         {func(string) []byte { return nil }, jute.OK, jute.OK},
	jute.OpCloseSession: {func(string) []byte { return nil }, jute.OK, jute.OK},
	jute.OpAuth:         {func(string) []byte { return (&jute.AuthPacket{Scheme: "digest", Auth: []byte("x:y")}).Append(nil) }, jute.OK, jute.OK},
	jute.OpSASL:         {func(string) []byte { return (&jute.SASLToken{Token: []byte{}}).Append(nil) }, jute.OK, jute.OK},
}

// reported is all that a client hears when it asks something: the answer, the events, and whether
// the connection ends. Zxids, which tell the time, are left out.
func (c *client) reported(op jute.OpCode, body []byte) (text string, code jute.Code) {
	c.t.Helper()
	var both []byte // at once: the connection may end with the first answer
	for _, h := range []jute.RequestHeader{{Xid: 77, Op: op}, {Xid: jute.XidPing, Op: jute.OpPing}} {
		frame := h.Append(nil)
		if h.Xid == 77 {
			frame = append(frame, body...)
		}
		both = append(binary.BigEndian.AppendUint32(both, uint32(len(frame))), frame...)
	}
	if _, err := c.conn.Write(both); err != nil {
		c.t.Fatal(err)
	}
	for {
		b, err := c.tryRead()
		if err != nil {
			return text + "the end", code
		}
		var h jute.ReplyHeader
		h.Read(jute.NewReader(b))
		if h.Xid == 77 {
			code = h.Err
		}
		if h.Xid == jute.XidPing && op != jute.OpPing || op == jute.OpPing && text != "" {
			return text, code
		}
		binary.BigEndian.PutUint64(b[4:], 0)
		text += fmt.Sprintf("%x\n", b)
	}
}

// unauthenticated is told with a connection of its own.
func (b *node) unauthenticated(t *testing.T, op jute.OpCode, body []byte) (text string, code jute.Code) {
	t.Helper()
	c := b.connect(t, 4000)
	defer c.conn.Close()
	return c.reported(op, body)
}

func TestEveryRequestWithAndWithoutRights(t *testing.T) {
	users := auth.New(new(auth.Memory))
	b := startWith(t, nil, func(d *Deps) { d.Users = users })
	owner := func() *client {
		c := b.connect(t, longSessionMs)
		c.must(jute.XidAuth, jute.OpAuth, (&jute.AuthPacket{Scheme: "digest", Auth: []byte("owner:pw")}).Append(nil))
		return c
	}
	first := owner()
	closed := []jute.ACL{{Perms: jute.PermAll, ID: jute.ID{Scheme: jute.SchemeAuth}}}
	for i, path := range []string{"/closed", "/closed/there"} {
		q := jute.CreateRequest{Path: path, ACL: closed}
		first.must(int32(i+1), jute.OpCreate, q.Append(nil))
	}
	done := make(chan jute.Code, 1)
	b.e.Propose(ensemble.Write{Entry: znode.Entry{Kind: znode.KindOp, Flags: znode.FlagInternal,
		Ops: []jute.Op{{Type: znode.OpEnsure, Path: "/cairn/kafka/there"}}}}, func(a ensemble.Applied, _ error) { done <- a.Err })
	if code := <-done; code != jute.OK {
		t.Fatal(code)
	}
	for op := range lastOps {
		e, ok := everything[op]
		if !ok {
			t.Errorf("%v has no entry: say what it shows to whom", op)
			continue
		}
		if op == jute.OpCheckWatches || op == jute.OpRemoveWatches {
			first.must(8, jute.OpAddWatch, typeBody("/closed/there", jute.AddWatchPersistent))
		}
		who := first
		if op == jute.OpCloseSession || op == jute.OpCheck {
			who = owner()
		}
		if _, code := b.unauthenticated(t, op, e.body("/closed/there")); code != e.without {
			t.Errorf("%v without rights: %v, want %v", op, code, e.without)
		}
		if _, code := who.reported(op, e.body("/closed/there")); code != e.with {
			t.Errorf("%v with rights: %v, want %v", op, code, e.with)
		}
	}
	for op := range everything {
		if _, ok := lastOps[op]; !ok {
			t.Errorf("%v is nothing that a client may send", op)
		}
	}
	// Without users everybody may look at what the nodes keep of Kafka; then strangers cannot even
	// see whether something is there.
	if _, code := b.unauthenticated(t, jute.OpGetData, watchBody("/cairn/kafka/there", false)); code != jute.OK {
		t.Errorf("before there are users: %v", code)
	}
	old := b.connect(t, longSessionMs)
	if err := users.Create(t.Context(), "anna", "correct horse", auth.Viewer, false); err != nil {
		t.Fatal(err)
	}
	users.Changed()
	eventually(t, func() bool {
		_, code := old.reported(jute.OpGetData, watchBody("/cairn/kafka/there", false))
		return code == jute.NoAuth
	})
	for op, e := range everything {
		if op == jute.OpSASL { // its answer is another one each time
			continue
		}
		there, _ := b.unauthenticated(t, op, e.body("/cairn/kafka/there"))
		none, _ := b.unauthenticated(t, op, e.body("/cairn/kafka/nones"))
		there = string(bytes.ReplaceAll([]byte(there), []byte(fmt.Sprintf("%x", "there")), []byte(fmt.Sprintf("%x", "nones"))))
		if there != none {
			t.Errorf("%v tells whether it is there:\n%s\n%s", op, there, none)
		}
	}
}

// Strangers who must log in cost no write. Who logs in has a session like others: it may own
// ephemerals, and goes on at another connection.
func TestUnauthenticatedPeersWriteNothing(t *testing.T) {
	b := startWith(t, func(c *Config) { c.EnforceAuthSchemes = []string{jute.SchemeDigest} }, func(*Deps) {})
	zxid := func() (zxid int64, sessions int) {
		_ = b.e.View(func(t *znode.Tree, _ *ensemble.Watches) { zxid, sessions = t.Zxid(), t.SessionCount() })
		return zxid, sessions
	}
	before, _ := zxid()
	for range 20 {
		b.unauthenticated(t, jute.OpGetData, watchBody("/", false))
	}
	if now, sessions := zxid(); now != before || sessions != 0 {
		t.Errorf("strangers have moved the tree from 0x%x to 0x%x, with %d sessions", before, now, sessions)
	}
	eventually(t, func() bool { return b.e.LocalSessions() == 0 })
	c := b.connect(t, longSessionMs)
	login := (&jute.AuthPacket{Scheme: "digest", Auth: []byte("anna:pw")}).Append(nil)
	c.must(jute.XidAuth, jute.OpAuth, login)
	c.must(1, jute.OpCreate, createBody("/mine", nil, jute.Ephemeral))
	_ = c.conn.Close()
	again := b.dial(t)
	if p := again.handshake(&jute.ConnectRequest{TimeoutMs: 4000, SessionID: c.session, Passwd: c.passwd, HasReadOnly: true}); p.SessionID != c.session {
		t.Fatalf("the session is %x, was %x", p.SessionID, c.session)
	}
	again.must(jute.XidAuth, jute.OpAuth, login)
	again.must(1, jute.OpExists, watchBody("/mine", false))
	again.must(2, jute.OpCloseSession, nil)
	if _, sessions := zxid(); sessions != 0 {
		t.Errorf("%d sessions are left", sessions)
	}
}

// Strangers who must log in and do not take no places from those who do.
func TestUnauthenticatedPeersMakeSpace(t *testing.T) {
	b := startWith(t, func(c *Config) { c.EnforceAuthSchemes = []string{jute.SchemeDigest} }, func(*Deps) {})
	few := b.cfg.Limits
	few.ConnectionsMax = 8
	d := NewListener(listen.Config{Address: "127.0.0.1:0", Listen: net.Listen}, few, b.deps.Observer, func() *Server { return b.Server })
	if err := d.Open(); err != nil {
		t.Fatal(err)
	}
	d.Start()
	defer d.Close() //nolint:errcheck // a test's listener
	b.address = d.Address().String()
	login := (&jute.AuthPacket{Scheme: "digest", Auth: []byte("anna:pw")}).Append(nil)
	anna := b.connect(t, longSessionMs)
	anna.must(jute.XidAuth, jute.OpAuth, login)
	anna.must(1, jute.OpExists, watchBody("/", false))
	first := b.connect(t, longSessionMs)
	for range 20 {
		b.connect(t, longSessionMs)
	}
	first.closed()
	for range 7 {
		c := b.connect(t, longSessionMs)
		c.must(jute.XidAuth, jute.OpAuth, login)
		c.must(1, jute.OpExists, watchBody("/", false))
	}
	anna.must(2, jute.OpExists, watchBody("/", false))
	ninth := b.connect(t, longSessionMs)
	ninth.must(jute.XidAuth, jute.OpAuth, login)
	ninth.send(1, jute.OpExists, watchBody("/", false))
	ninth.closed()
}

// A client that must log in and has not is told nothing but that.
func TestEveryRequestWithoutALogin(t *testing.T) {
	b := startWith(t, func(c *Config) { c.EnforceAuthSchemes = []string{jute.SchemeSASL} }, func(d *Deps) { d.Users = auth.New(new(auth.Memory)) })
	for op := range lastOps {
		if op == jute.OpAuth || op == jute.OpSASL {
			continue
		}
		root, _ := b.unauthenticated(t, op, everything[op].body("/zookeeper"))
		none, code := b.unauthenticated(t, op, everything[op].body("/nonekeeper"))
		if root != none || code != jute.SessionClosedRequireSASLAuth && op != jute.OpPing {
			t.Errorf("%v: %v\n%s\n%s", op, code, root, none)
		}
	}
}
