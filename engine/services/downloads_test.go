package services_test

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"cairn/engine/servicekit/route"
	"cairn/engine/storage/backup/archive"
)

// link returns the path of a new download ticket.
func (h client) link(method, path string) string {
	h.c.t.Helper()
	var ticket route.DownloadTicket
	h.do("POST", "/downloads", route.DownloadRequest{Method: method, Path: path}).want(201).into(&ticket)
	return "/" + ticket.URL
}

func TestALinkDownloadsAFileOnceWithTheSameLogin(t *testing.T) {
	t.Parallel()
	c := securedCluster(t)
	page, path := c.anonymous().loggedIn("alice"), newZnode()
	c.owner().createZnode(path, "precious", onlyFor("sasl", "alice")...)
	export := "/znodes/export?path=" + path
	browser := page.with(route.SecretHeader, "").with("Accept-Language", "en") // a link sends only the cookie
	browser.do("GET", export, nil).wantError(401, "unauthenticated")

	link := page.link("GET", export)
	browser.do("HEAD", link, nil).want(200)
	r := browser.do("GET", link, nil).want(200)
	if !bytes.Contains(r.Body, []byte("precious")) || r.Header.Get("Content-Disposition") != "attachment; filename=znodes.jsonl" {
		t.Errorf("%v %s", r.Header, r.Body)
	}
	browser.do("GET", link, nil).wantError(404, "ticket_not_found")
	c.anonymous().do("GET", page.link("GET", export), nil).wantError(401, "unauthenticated")
	c.as("admin").do("GET", page.link("GET", export), nil).wantError(404, "ticket_not_found")
	link = page.link("GET", export)
	page.do("DELETE", "/session", nil).want(204)
	browser.do("GET", link, nil).wantError(401, "unauthenticated")
}

func TestALinkToAnExportThatFailsMidwayGivesNoCompleteFile(t *testing.T) {
	t.Parallel()
	c := securedCluster(t)
	alice, path := c.as("alice"), newZnode()
	c.owner().createZnode(path, strings.Repeat("x", 32<<10), onlyFor("sasl", "alice")...) // more than the server buffers
	c.owner().createZnode(path+"/hidden", "", onlyFor("sasl", "bob")...)
	link := alice.link("GET", "/znodes/export?path="+path)
	r := alice.send("GET", route.Prefix+link, nil)
	defer r.Body.Close()
	if body, err := io.ReadAll(r.Body); err == nil {
		t.Errorf("a browser would save %d bytes as a complete file", len(body))
	}
	if got := fetchJSON[route.DownloadOutcome](alice, "GET", link+"/outcome", nil); got.State != "failed" || got.Problem.Status != 403 {
		t.Errorf("the outcome is %+v", got)
	}
	c.as("admin").do("GET", link+"/outcome", nil).wantError(404, "ticket_not_found")
}

func TestLinksAreOnlyForFiles(t *testing.T) {
	t.Parallel()
	h := openCluster(t).anonymous()
	for _, q := range []route.DownloadRequest{
		{Path: "/topics"}, {Path: "/backup"}, {Method: "POST", Path: "/appliance/reboot"}, {Path: "/downloads/x"}, {Path: "*"}, {Path: "znodes/export?path=/"},
		{Path: "/x/../znodes/export?path=/"}, {Path: "http://127.0.0.1/znodes/export?path=/"}, {Path: "/znodes/export"}, {Path: "/topics/t/export?format=xls"}, {Path: "/%"},
	} {
		h.do("POST", "/downloads", q).wantError(400, "invalid_request")
	}
	if r := h.do("GET", h.link("GET", "/znodes/export?path=/missing"), nil); r.wantError(404, "no_node").Status != 404 || r.Header.Get("Content-Disposition") != "" {
		t.Errorf("a browser would save the error: %v", r.Header)
	}
}

func TestALinkDownloadsABackup(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	page := newCluster(t, clusterOptions{Users: true}).anonymous().loggedIn("admin")
	browser := page.with(route.SecretHeader, "").with("Accept-Language", "en")
	browser.with("Sec-Fetch-Site", "cross-site").do("GET", page.link("POST", "/backup?unencrypted=true"), nil).wantError(403, "forbidden")
	r := browser.do("GET", page.link("POST", "/backup?unencrypted=true"), nil).want(200)
	if must(archive.Open(bytes.NewReader(r.Body), 16<<20))(t); !strings.HasPrefix(r.Header.Get("Content-Disposition"), "attachment") {
		t.Error(r.Header)
	}
}
