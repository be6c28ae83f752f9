package services_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io/fs"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/go-zookeeper/zk"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/zkserver/zoocfg"
	"cairn/engine/node"
	"cairn/engine/servicekit/route"
	"cairn/engine/services/httpapi/znodeapi"
)

type fields = map[string]any

// onlyFor is an ACL that gives one identity every permission.
func onlyFor(scheme, id string) []znodeapi.ZnodeACE {
	return []znodeapi.ZnodeACE{{Scheme: scheme, ID: id, Permissions: []string{"read", "write", "create", "delete", "admin"}}}
}

// The rows use /roles, which only the user viewer and admins may use.
var znodeRows = []row{
	{ID: "createZnode", Path: "/znodes", Body: fields{"path": "/roles/n", "sequential": true}, Want: statuses{401, 403, 403, 201}, Prepare: prepareZnodes},
	{ID: "getZnode", Path: "/znodes?path=/roles", Want: statuses{401, 403, 200, 200}, Prepare: prepareZnodes},
	{ID: "setZnode", Path: "/znodes?path=/roles", Body: fields{"version": -1}, Want: statuses{401, 403, 403, 200}, Prepare: prepareZnodes},
	{ID: "deleteZnode", Path: "/znodes?path=/roles/leaf", Want: statuses{401, 403, 403, 200}, Prepare: prepareZnodes},
	{ID: "listZnodeChildren", Path: "/znodes/children?path=/roles", Want: statuses{401, 403, 200, 200}, Prepare: prepareZnodes},
	{ID: "getZnodeACL", Path: "/znodes/acl?path=/roles", Want: statuses{401, 403, 200, 200}, Prepare: prepareZnodes},
	{ID: "setZnodeACL", Path: "/znodes/acl?path=/roles", Body: fields{"acl": onlyFor("sasl", "viewer"), "version": -1}, Want: statuses{401, 403, 403, 200}, Prepare: prepareZnodes},
	{ID: "searchZnodes", Path: "/znodes/search?path=/roles&text=a", Want: statuses{401, 403, 200, 200}, Prepare: prepareZnodes},
	{ID: "watchZnode", Path: "/znodes/watch?path=/roles", Want: statuses{401, 403, 200, 200}, Prepare: prepareZnodes},
	{ID: "exportZnodes", Path: "/znodes/export?path=/roles", Want: statuses{401, 403, 200, 200}, Prepare: prepareZnodes},
	{ID: "importZnodes", Path: "/znodes/import?path=/roles/imported&existing=skip", Body: `{"path":"/"}`, Want: statuses{401, 403, 403, 200}, Prepare: prepareZnodes},
}

func prepareZnodes(c *cluster) {
	c.owner().do("POST", "/znodes", fields{"path": "/roles/leaf", "parents": true, "acl": onlyFor("sasl", "viewer")}) // it may exist already
}

// newZnode returns a path that no other test uses.
func newZnode() string { return "/" + rand.Text() }

func (h client) createZnode(path, text string, acl ...znodeapi.ZnodeACE) {
	h.c.t.Helper()
	h.do("POST", "/znodes", znodeapi.ZnodeCreation{Path: path, Data: route.NewBytes([]byte(text)), ACL: acl}).want(201)
}

func (h client) getZnode(path string) (z znodeapi.Znode) {
	h.c.t.Helper()
	h.do("GET", "/znodes?path="+url.QueryEscape(path), nil).want(200).into(&z)
	return z
}

func (c *cluster) zooKeeper() *zk.Conn {
	c.t.Helper()
	conn, _, err := zk.Connect([]string{c.node(1).Addresses()["zookeeper"].String()}, timeout, zk.WithLogInfo(false))
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(conn.Close)
	return conn
}

func TestZnodesAreThoseOfZooKeeperClients(t *testing.T) {
	c := openCluster(t)
	h, conn, root := c.anonymous(), c.zooKeeper(), newZnode()
	h.createZnode(root, "")
	for name, data := range map[string][]byte{
		"null": nil, "empty": {}, "<b>é & ?#%": []byte("<script>\x1b[2J\u009b\x00"), "binary": {0xff, 0xfe, 0}, "large": bytes.Repeat([]byte{0xff}, 1_000_000),
	} {
		path := root + "/" + name
		h.do("POST", "/znodes", znodeapi.ZnodeCreation{Path: path, Data: route.NewBytes(data)}).want(201)
		stored, stat, err := conn.Get(path)
		z := h.getZnode(path)
		if read := must(z.Data.Decode())(t); err != nil || !reflect.DeepEqual(stored, data) || !reflect.DeepEqual(read, data) || int64(z.Stat.Czxid) != stat.Czxid {
			t.Errorf("%s: stored %.40q, read %.40q with %+v: %v", name, stored, read, z.Stat, err)
		}
	}
	// Session IDs exceed 2^53.
	must(conn.Create(root+"/ephemeral", nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll)))(t)
	if r := h.do("GET", "/znodes?path="+root+"/ephemeral", nil); !bytes.Contains(r.Body, fmt.Appendf(nil, `"ephemeral_owner":"%d"`, conn.SessionID())) {
		t.Errorf("session %d: %s", conn.SessionID(), r.Body)
	}
	h.do("POST", "/znodes", fields{"path": root + "/ephemeral/a"}).wantError(409, "no_children_for_ephemerals")
}

func TestChangingZnodes(t *testing.T) {
	h, root := openCluster(t).anonymous(), newZnode()
	h.do("POST", "/znodes", fields{"path": root + "/a/b"}).wantError(404, "no_node")
	h.do("POST", "/znodes", fields{"path": root + "/a/b", "parents": true}).want(201)
	h.do("POST", "/znodes", fields{"path": root + "/a/b", "parents": true}).wantError(409, "node_exists")
	var z znodeapi.Znode
	if h.do("POST", "/znodes", fields{"path": root + "/a/", "sequential": true}).want(201).into(&z); z.Path != root+"/a/0000000001" {
		t.Errorf("created %s", z.Path)
	}
	h.do("POST", "/znodes", fields{"path": root + "/container", "container": true}).want(201)
	h.do("POST", "/znodes", fields{"path": root + "/ttl", "ttl_ms": 1000}).wantError(400, "unimplemented")
	h.do("POST", "/znodes", fields{"path": root + "/x", "acl": onlyFor("ip", "nonsense")}).wantError(400, "invalid_acl")
	h.do("POST", "/znodes", fields{"path": root + "/x", "data": fields{"text": strings.Repeat("x", 1<<20)}}).wantError(413, "too_large")
	h.do("POST", "/znodes", fields{"path": "/cairn/x"}).wantError(403, "no_auth")
	for _, path := range []string{"a", root + "/", root + "//a", root + "/../a", "/a\x01"} {
		h.do("GET", "/znodes?path="+url.QueryEscape(path), nil).wantError(400, "invalid_request")
	}

	edit := func(text string, version int) *result {
		return h.do("PUT", "/znodes?path="+root, fields{"data": fields{"text": text}, "version": version})
	}
	edit("first", 0).want(200)
	edit("second", 0).wantError(409, "bad_version")
	h.do("PUT", "/znodes?path="+root, fields{"data": fields{"text": "unchecked"}}).wantError(400, "invalid_request")
	if z := h.getZnode(root); *z.Data.Text != "first" || z.Stat.Version != 1 {
		t.Errorf("%+v", z)
	}

	h.do("DELETE", "/znodes?path="+root, nil).wantError(409, "not_empty")
	h.do("DELETE", "/znodes?recursive=true&version=0&path="+root, nil).wantError(409, "bad_version")
	h.do("DELETE", "/znodes?recursive=true&path=/", nil).wantError(400, "bad_arguments")
	var deleted znodeapi.ZnodeDeletion
	if h.do("DELETE", "/znodes?recursive=true&version=1&path="+root, nil).want(200).into(&deleted); deleted.Deleted != 5 {
		t.Errorf("deleted %d", deleted.Deleted)
	}
	h.do("GET", "/znodes?path="+root, nil).wantError(404, "no_node")
}

func TestReadingZnodesWritesNothing(t *testing.T) {
	skipIfShort(t)
	c := newCluster(t, clusterOptions{Configure: withoutKafka})
	e := c.node(1).Components(t).Ensemble
	c.anonymous().createZnode("/a", "")
	created := c.anonymous().getZnode("/a")
	eventually(t, "the status includes the write", func() bool { return e.Status().Zxid >= int64(created.Stat.Czxid) })
	before := e.Status().Zxid
	for range 20 {
		c.anonymous().getZnode("/a")
	}
	eventually(t, "the sessions have ended", func() bool { return e.LocalSessions() == 0 })
	if now := e.Status().Zxid; now != before {
		t.Errorf("the zxid went from %d to %d", before, now)
	}
	c.anonymous().do("GET", "/rebalance", nil).wantError(501, "disabled")
}

// importChildren creates a znode with children named 0, 1 and so on.
func (h client) importChildren(root string, n int) {
	h.c.t.Helper()
	file := []byte(`{"path":"/"}` + "\n")
	for i := range n {
		file = fmt.Appendf(file, `{"path":"/%d"}`+"\n", i)
	}
	h.do("POST", "/znodes/import?path="+root, file).want(200)
}

func TestListingManyChildren(t *testing.T) {
	c, n := openCluster(t), 2500
	if !testing.Short() {
		c, n = newCluster(t, clusterOptions{Configure: withoutKafka}), 100_000
	}
	h, root := c.anonymous(), newZnode()
	h.importChildren(root, n)
	var want, got []string
	for i := range n {
		want = append(want, fmt.Sprint(i))
	}
	slices.Sort(want)
	var page route.Page[znodeapi.ZnodeChild]
	for range 3 {
		next := page.Next
		page = route.Page[znodeapi.ZnodeChild]{}
		h.do("GET", "/znodes/children?limit=1000&path="+root+"&after="+next, nil).want(200).into(&page)
		for _, child := range page.Items {
			if got = append(got, child.Name); child.Stat == nil {
				t.Fatalf("%s has no stat", child.Name)
			}
		}
	}
	if !slices.Equal(got, want[:min(n, 3000)]) || int(page.Total) != n || (page.Next == "") != (n <= 3000) {
		t.Errorf("got %d names of %d, and the cursor %q", len(got), page.Total, page.Next)
	}
	if h.do("GET", "/znodes/children?contains=2499&limit=1&path="+root, nil).want(200).into(&page); !strings.Contains(page.Items[0].Name, "2499") {
		t.Errorf("%+v", page)
	}
	var deleted znodeapi.ZnodeDeletion
	if h.do("DELETE", "/znodes?recursive=true&path="+root, nil).want(200).into(&deleted); int(deleted.Deleted) != n+1 {
		t.Errorf("deleted %d", deleted.Deleted)
	}
}

func TestZnodeACLsApplyToTheCaller(t *testing.T) {
	c, root := securedCluster(t), newZnode()
	alice, bob := c.as("alice"), c.as("bob")
	alice.createZnode(root, "")
	alice.createZnode(root+"/private", "needle", onlyFor("auth", "")...)
	alice.createZnode(root+"/private/open", "needle")
	alice.createZnode(root+"/public", "needle")
	var acl znodeapi.ZnodeACL
	if alice.do("GET", "/znodes/acl?path="+root+"/private", nil).want(200).into(&acl); !reflect.DeepEqual(acl.ACL, onlyFor("sasl", "alice")) {
		t.Errorf("%+v", acl)
	}
	alice.do("PUT", "/znodes/acl?path="+root+"/private", znodeapi.ZnodeACL{ACL: acl.ACL, Version: 7}).wantError(409, "bad_version")
	bob.do("GET", "/znodes?path="+root+"/private", nil).wantError(403, "no_auth")

	var page route.Page[znodeapi.ZnodeChild]
	if bob.do("GET", "/znodes/children?path="+root, nil).want(200).into(&page); page.Items[0].Stat != nil || page.Items[1].Stat == nil {
		t.Errorf("%+v", page)
	}
	var found znodeapi.ZnodeSearch
	if bob.do("GET", "/znodes/search?text=needle&path="+root, nil).want(200).into(&found); len(found.Items) != 1 || found.Denied != 1 {
		t.Errorf("%+v", found)
	}
	failed := bob.do("GET", "/znodes/export?path="+root, nil).want(200).Body
	if !bytes.Contains(failed, []byte(`{"error":{"status":403,"code":"no_auth"`)) || bytes.Contains(failed, []byte("needle")) {
		t.Errorf("%s", failed)
	}
	if p := bob.do("POST", "/znodes/import?path="+newZnode(), failed).wantError(400, "invalid_request"); !strings.Contains(p.Message, "line 2: the export is incomplete") {
		t.Error(p.Message)
	}
	if partial := bob.do("GET", "/znodes/export?skip_denied=true&path="+root, nil).want(200).Body; bytes.Count(partial, []byte("\n")) != 2 {
		t.Errorf("%s", partial)
	}

	// A recursive watch withholds what the caller may not read.
	events := bob.stream("/znodes/watch?recursive=true&path=" + root)
	for _, name := range []string{"/private", "/public"} {
		alice.do("PUT", "/znodes?path="+root+name, fields{"version": -1}).want(200)
	}
	var event znodeapi.ZnodeEvent
	if events.next(&event); event != (znodeapi.ZnodeEvent{Type: "data_changed", Path: root + "/public"}) {
		t.Errorf("%+v", event)
	}

	// bob cannot log in to ZooKeeper, so an ACL for him has no effect.
	alice.createZnode(root+"/bob", "", onlyFor("sasl", "bob")...)
	bob.do("GET", "/znodes?path="+root+"/bob", nil).wantError(403, "no_auth")
	digest := zk.DigestACL(zk.PermAll, "app", "secret")[0]
	alice.createZnode(root+"/digest", "", onlyFor(jute.SchemeDigest, digest.ID)...)
	bob.with("X-ZooKeeper-Digest", "app:wrong").do("GET", "/znodes?path="+root+"/digest", nil).wantError(403, "no_auth")
	bob.with("X-ZooKeeper-Digest", "app:secret").getZnode(root + "/digest")
}

func TestCairnsOwnZnodesStayHidden(t *testing.T) {
	c := securedCluster(t)
	c.as("alice").do("GET", "/znodes/children?path=/cairn/kafka", nil).wantError(403, "no_auth")
	c.as("viewer").do("GET", "/znodes/children?path=/cairn/kafka", nil).want(200)
	for _, h := range []client{c.as("viewer"), c.as("admin"), c.owner()} {
		h.do("GET", "/znodes/children?path=/cairn/secret", nil).wantError(403, "no_auth")
		if r := h.do("GET", "/znodes/export?skip_denied=true&path=/cairn", nil).want(200); bytes.Contains(r.Body, []byte("stored_key")) {
			t.Errorf("the export has credentials")
		}
		var found znodeapi.ZnodeSearch
		if h.do("GET", "/znodes/search?path=/cairn&text=stored_key", nil).want(200).into(&found); len(found.Items) > 0 || found.Scanned < 2 {
			t.Errorf("%+v", found)
		}
	}
}

func TestHoldsAreHiddenFromPlainUsers(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, clusterOptions{Settings: authorizer, Users: true})
	c.owner().do("POST", "/topics", `{"name":"payroll","settings":{"cairn.audit":"true"}}`).want(201)
	awaitJSON(c.as("viewer"), "/znodes/search?path=/cairn&text=payroll", func(s znodeapi.ZnodeSearch) bool {
		return slices.ContainsFunc(s.Items, func(m znodeapi.ZnodeMatch) bool { return strings.HasPrefix(m.Path, "/cairn/holds/") })
	})
	for _, path := range []string{"/cairn/holds", "/cairn/holds/topics", "/cairn/holds/topics/missing"} {
		c.as("alice").do("GET", "/znodes?path="+path, nil).wantError(403, "no_auth")
		c.as("alice").do("GET", "/znodes/children?path="+path, nil).wantError(403, "no_auth")
	}
	for _, route := range []string{"/znodes/search?text=payroll&path=/cairn", "/znodes/export?skip_denied=true&path=/cairn"} {
		if r := c.as("alice").do("GET", route, nil).want(200); bytes.Contains(r.Body, []byte("payroll")) || bytes.Contains(r.Body, []byte("/holds/")) {
			t.Errorf("%s: %s", route, r.Body)
		}
	}
}

func TestSearchResumesWhereItStopped(t *testing.T) {
	h, root := openCluster(t).anonymous(), newZnode()
	// "a-b" sorts before "a/…" as a path, but after the subtree of "a" in a walk.
	h.do("POST", "/znodes/import?path="+root, `{"path":"/"}
		{"path":"/a"}
		{"path":"/a/Ö-Pump"}
		{"path":"/a/x"}
		{"path":"/a/x/y","data":{"text":"the ö-pump"}}
		{"path":"/a-b","data":{"text":"Ö-PUMP"}}
		{"path":"/z"}`).want(200)
	want := []znodeapi.ZnodeMatch{{Path: root + "/a/x/y", InData: true}, {Path: root + "/a/Ö-Pump", InName: true}, {Path: root + "/a-b", InData: true}}
	for _, bound := range []string{"limit=1", "scan_max=1", "scan_max=3", "limit=100"} {
		var got []znodeapi.ZnodeMatch
		scanned := int32(0)
		for next, first := "", true; first || next != ""; first = false {
			var found znodeapi.ZnodeSearch
			h.do("GET", "/znodes/search?text=%C3%B6-pump&path="+root+"&"+bound+"&after="+url.QueryEscape(next), nil).want(200).into(&found)
			got, next, scanned = append(got, found.Items...), found.Next, scanned+found.Scanned
		}
		if !slices.Equal(got, want) || scanned != 7 {
			t.Errorf("%s: found %+v in %d znodes", bound, got, scanned)
		}
	}
	h.do("GET", "/znodes/search?text=a&after=/elsewhere&path="+root, nil).wantError(400, "invalid_request")
}

func TestWatchingAZnode(t *testing.T) {
	h, path := openCluster(t).anonymous(), newZnode()
	events := h.stream("/znodes/watch?path=" + path)
	h.createZnode(path, "")
	h.do("PUT", "/znodes?path="+path, fields{"version": 0}).want(200)
	h.createZnode(path+"/a", "")
	h.do("DELETE", "/znodes?recursive=true&path="+path, nil).want(200)
	for _, want := range []string{"created", "data_changed", "children_changed", "children_changed", "deleted"} {
		var event znodeapi.ZnodeEvent
		if events.next(&event); event != (znodeapi.ZnodeEvent{Type: want, Path: path}) {
			t.Fatalf("got %+v, want %s", event, want)
		}
	}
}

func TestExportAndImport(t *testing.T) {
	skipIfShort(t)
	c, root := openCluster(t), newZnode()
	h := c.anonymous()
	h.createZnode(root, "top")
	h.createZnode(root+"/ü", "\xff\x00", onlyFor("ip", "127.0.0.1")...)
	h.do("POST", "/znodes", fields{"path": root + "/ü/null"}).want(201)
	h.createZnode(root+"/large", strings.Repeat("\xfe", 1_000_000))
	must(c.zooKeeper().Create(root+"/ephemeral", nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll)))(t)
	export := func(path string) string { return string(h.do("GET", "/znodes/export?path="+path, nil).want(200).Body) }
	file := export(root)
	importInto := func(path, options, file string, want znodeapi.ZnodeImport) {
		t.Helper()
		var got znodeapi.ZnodeImport
		if h.do("POST", "/znodes/import?path="+path+options, file).want(200).into(&got); got != want {
			t.Errorf("%s: %+v, want %+v", options, got, want)
		}
	}
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(file)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	for name, saved := range map[string]string{
		"clean": file, "UTF-16": string(wide), "no last newline": strings.TrimSpace(file), "BOM, CRLF, blank lines": "\ufeff" + strings.ReplaceAll(file, "\n", "\r\n\r\n"),
	} {
		target := newZnode()
		if importInto(target, "", saved, znodeapi.ZnodeImport{Created: 4}); export(target) != file {
			t.Errorf("%s: the copy differs", name)
		}
		h.do("DELETE", "/znodes?recursive=true&path="+target, nil).want(200)
	}

	h.do("POST", "/znodes/import?path="+root, file).wantError(409, "node_exists")
	h.do("PUT", "/znodes?path="+root, fields{"version": -1}).want(200)
	h.do("PUT", "/znodes/acl?path="+root+"/ü", fields{"version": -1, "acl": onlyFor("world", "anyone")}).want(200)
	h.do("DELETE", "/znodes?path="+root+"/large", nil).want(200)
	importInto(root, "&existing=overwrite&dry_run=true", file, znodeapi.ZnodeImport{Created: 1, Updated: 3})
	if importInto(root, "&existing=skip", file, znodeapi.ZnodeImport{Created: 1, Skipped: 3}); export(root) == file {
		t.Error("existing znodes were changed")
	}
	if importInto(root, "&existing=overwrite", file, znodeapi.ZnodeImport{Updated: 4}); export(root) != file {
		t.Error("the subtree was not restored")
	}
	h.do("DELETE", "/znodes?recursive=true&path="+root, nil).want(200)
	if all := export("/&skip_denied=true"); strings.Contains(all, `"path":"/cairn`) || strings.Contains(all, `"path":"/zookeeper`) {
		t.Error("the export of the root has system znodes")
	}
}

func TestAnExportKeepsTheTypesOfZnodes(t *testing.T) {
	h := newCluster(t, clusterOptions{Configure: func(_ int, cfg *node.Config, _ *node.Deps) {
		cfg.ZooKeeper.File = must(zoocfg.Load(zoocfg.Source{File: "zoo.cfg", ReadFile: func(name string) ([]byte, error) {
			if name != "zoo.cfg" {
				return nil, fs.ErrNotExist
			}
			return []byte("dataDir=/data\nclientPort=0\nextendedTypesEnabled=true\n"), nil
		}}))(t)
	}}).owner()
	h.do("POST", "/znodes", fields{"path": "/app", "container": true}).want(201)
	h.do("POST", "/znodes", fields{"path": "/app/ttl", "ttl_ms": "3600000"}).want(201)
	h.do("POST", "/znodes/import?path=/copy", h.do("GET", "/znodes/export?path=/app", nil).want(200).Body).want(200)
	file := string(h.do("GET", "/znodes/export?path=/copy", nil).want(200).Body)
	if strings.Count(file, `"container":true`) != 1 || strings.Count(file, `"ttl_ms":"3600000"`) != 1 {
		t.Errorf("the copy lacks a type: %s", file)
	}
	wantMessage(t, openCluster(t).anonymous().do("POST", "/znodes/import?dry_run=true&path="+newZnode(), file), 400, "invalid_request", "has a TTL")
}

func TestAFaultyImportWritesNothing(t *testing.T) {
	h, root := openCluster(t).anonymous(), newZnode()
	for line, want := range map[string]string{
		`{"path":"/a"`:                        "line 2: invalid JSON",
		`{"path":"/a","value":1}`:             `line 2: invalid JSON: unknown field "value"`,
		`{"path":"/../a"}`:                    "is not a valid znode path",
		`{"path":"/"}`:                        "appears twice",
		`{"path":"/a/b"}`:                     "no earlier line creates it",
		`{"path":"/a","data":{"base64":"!"}}`: "invalid base64",
		`{"path":"/a","acl":[{"scheme":"world","id":"anyone","permissions":["all"]}]}`:  `"all" is not a permission`,
		`{"path":"/a","acl":[{"scheme":"digest","id":"app:x","permissions":["read"]}]}`: "is hidden",
		`{"path":"/a","data":{"text":"` + strings.Repeat("x", 1<<20) + `"}}`:            "jute.maxbuffer",
	} {
		var p route.Problem
		if h.do("POST", "/znodes/import?path="+root, "{\"path\":\"/\"}\n"+line).into(&p); p.Status/100 != 4 || !strings.Contains(p.Message, want) {
			t.Errorf("%.80s: %+v", line, p)
		}
	}
	h.do("POST", "/znodes/import?path="+root, "\n").wantError(400, "invalid_request")
	h.do("GET", "/znodes?path="+root, nil).wantError(404, "no_node")
}
