package zkserver

import (
	"bytes"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/ensemble/jute"
)

// auditedBy is a log of the audit's lines alone.
type auditedBy struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (a *auditedBy) Write(p []byte) (int, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if bytes.Contains(p, []byte("msg=audit")) {
		a.b.Write(p)
	}
	return len(p), nil
}

func (a *auditedBy) String() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.b.String()
}

// The lines have ZooKeeper's fields in ZooKeeper's order, and are there before the answers.
func TestAuditLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := new(auditedBy)
		b := startWith(t, func(c *Config) { c.Audit = "root" }, func(d *Deps) {
			o := *d.Observer
			o.Log = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
				if a.Key == slog.TimeKey {
					return slog.Attr{}
				}
				return a
			}}))
			d.Observer = &o
		})
		c := b.connect(t, 4000)
		c.must(jute.XidAuth, jute.OpAuth, (&jute.AuthPacket{Scheme: "digest", Auth: []byte("anna:pw")}).Append(nil))
		c.must(1, jute.OpCreate, createBody("/a", nil, jute.Persistent))
		c.must(2, jute.OpCreate2, createBody("/a/n-", nil, jute.EphemeralSequential))
		c.call(3, jute.OpCreate, createBody("/a", nil, jute.Persistent))
		c.must(4, jute.OpSetData, setBody("/a", nil, -1))
		acls := []jute.ACL{{Perms: jute.PermAll, ID: jute.ID{Scheme: "digest", ID: "anna:secret"}}, {Perms: jute.PermRead, ID: jute.AnyoneID()}}
		acl := jute.SetACLRequest{Path: "/a", ACL: acls, Version: -1}
		c.must(5, jute.OpSetACL, acl.Append(nil))
		multi := func(xid int32, ops ...jute.Op) { c.call(xid, jute.OpMulti, jute.AppendMulti(nil, ops)) }
		multi(6, jute.Op{Type: jute.OpCreate, Path: "/m", ACL: jute.OpenACL()}, jute.Op{Type: jute.OpDelete, Path: "/m", Version: -1})
		multi(7, jute.Op{Type: jute.OpDelete, Path: "/none", Version: -1})
		c.call(8, jute.OpGetData, watchBody("/a", false))
		c.must(9, jute.OpCloseSession, nil)
		const who = ` session=S user=127.0.0.1,anna ip=127.0.0.1 operation=`
		want := strings.TrimSpace(`
INFO user=root operation=serverStart result=success
INFO` + who + `create znode=/a znode_type=persistent result=success
INFO` + who + `create znode=/a/n-0000000000 znode_type=ephemeral_sequential result=success
ERROR` + who + `create znode=/a znode_type=persistent result=failure
INFO` + who + `setData znode=/a result=success
INFO` + who + `setAcl znode=/a acl=digest:anna:x:cdrwaworld:anyone:r result=success
INFO` + who + `create znode=/m znode_type=persistent result=success
INFO` + who + `delete znode=/m result=success
ERROR` + who + `multiOperation result=failure
INFO session=S user=root operation=ephemeralZNodeDeletionOnSessionCloseOrExpire znode=/a/n-0000000000 result=success
INFO user=root operation=serverStop result=invoked`)
		for late := time.Now().Add(5 * time.Second); !strings.Contains(log.String(), "ephemeralZNode") && time.Now().Before(late); {
			time.Sleep(time.Millisecond)
		}
		b.Close()
		got := strings.NewReplacer("level=", "", "msg=audit ", "").Replace(strings.TrimSpace(log.String()))
		if got = regexp.MustCompile("0x[0-9a-f]+").ReplaceAllString(got, "S"); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	})
}
