package services_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cairn/engine/services/site"
)

var siteRows = []row{
	{ID: "getSite", Path: "/site", Want: statuses{401, 200, 200, 200}},
	{ID: "setSite", Path: "/site", Body: fields{"name": ""}, Want: forAdmins(200)},
	{ID: "exportSite", Path: "/site-file", Want: forAdmins(200)},
	{ID: "applySite", Path: "/site-file", Body: []byte(`{"dry_run":true}`), Want: forAdmins(200)},
	{ID: "downloadSiteFile", Path: "/site-file/text", Want: forAdmins(200)},
	{ID: "applySiteFile", Path: "/site-file/text", Body: fields{"name": "site.toml", "content": []byte("#"), "dry_run": true}, Want: forAdmins(200)},
	{ID: "downloadSiteResource", Path: "/site-file/model/unknown", Want: forAdmins(404)},
}

func TestASiteFileInTOMLRefersOnlyToUploadedFiles(t *testing.T) {
	t.Parallel()
	h := newCluster(t, clusterOptions{}).owner()
	post := func(token string, files fields) *result {
		content := "[notification.'${shop}']\nurl = 'http://127.0.0.1:1/hook'\n" + token
		return h.do("POST", "/site-file/text", fields{"name": "s.toml", "content": []byte(content), "variables": `shop = "linz"`, "files": files})
	}
	onNode := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(onNode, []byte("s3cret"), 0o600); err != nil {
		t.Fatal(err)
	}
	uploaded := fields{"t": []byte("s3cret\r\n")}
	for token, want := range map[string]string{
		"token = { env = 'PATH' }":                              "line 3: token: the environment variable PATH is not set",
		"token = { file = '" + onNode + "' }":                   "is not among the uploaded files",
		"token = { file = 'a/t' }\nheader.X = { file = 'b/t' }": "could be b/t or a/t",
		"delay = '2h'": "s.toml: line 3",
	} {
		if p := post(token, uploaded).wantError(400, "invalid_request"); !strings.Contains(p.Message, want) {
			t.Errorf("%s: the message is %q, want %q", token, p.Message, want)
		}
	}
	post("token = { file = 'secrets/t' }", uploaded).want(200)

	// A client can send back the masked settings, but cannot redirect a secret.
	config := fields{"url": "[hidden]", "token": "[hidden]", "delay": "5m"}
	h.do("PUT", "/notifications/linz?replace=true", fields{"config": config}).want(204)
	config["url"] = "http://127.0.0.1:2/other"
	h.do("PUT", "/notifications/linz?replace=true", fields{"config": config}).want(400)
	text := string(h.do("GET", "/site-file/text", nil).want(200).Body)
	if !strings.Contains(text, "[notification.linz]\ndelay = \"5m\"\ntoken = { file") || strings.Contains(text, "s3cret") {
		t.Errorf("the export is %s", text)
	}
}

func TestSiteNameIsKeptByBackups(t *testing.T) {
	t.Parallel()
	const name = "Werk Süd <b>2</b>"
	source, target := newCluster(t, clusterOptions{}).owner(), newCluster(t, clusterOptions{}).owner()
	want := func(h client, want string) {
		t.Helper()
		if got := fetchJSON[site.Site](h, "GET", "/site", nil).Name; got != want {
			t.Fatalf("the name is %q, want %q", got, want)
		}
	}
	want(source, "")
	source.do("GET", "/znodes?path=/cairn/site", nil).want(404)
	source.do("PUT", "/site", fields{"name": strings.Repeat("ü", 64)}).want(200)
	source.do("PUT", "/site", fields{"name": " " + name + "\n"}).want(200)
	for _, invalid := range []string{strings.Repeat("x", 65), "two\nlines", "\x1b[31m", "\u202eabc"} {
		source.do("PUT", "/site", fields{"name": invalid}).wantError(400, "invalid_request")
	}
	want(source, name)
	target.do("POST", "/restore", source.do("POST", "/backup?unencrypted=true", nil).want(200).Body).want(200)
	want(target, name)

	// Without a name, a backup has nothing that an earlier release would refuse.
	source.do("PUT", "/site", fields{"name": ""}).want(200)
	want(source, "")
	empty := newCluster(t, clusterOptions{}).owner()

	empty.do("POST", "/restore", source.do("POST", "/backup?unencrypted=true", nil).want(200).Body).want(200)
	empty.do("GET", "/znodes?path=/cairn/site", nil).want(404)
}
