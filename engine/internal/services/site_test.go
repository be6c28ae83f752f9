package services_test

import (
	"strings"
	"testing"

	"cairn/engine/internal/services/site"
)

var siteRows = []row{
	{ID: "getSite", Path: "/site", Want: statuses{401, 200, 200, 200}},
	{ID: "setSite", Path: "/site", Body: fields{"name": ""}, Want: forAdmins(200)},
	{ID: "exportSite", Path: "/site-file", Want: forAdmins(200)},
	{ID: "applySite", Path: "/site-file", Body: []byte(`{"dry_run":true}`), Want: forAdmins(200)},
	{ID: "downloadSiteResource", Path: "/site-file/model/unknown", Want: forAdmins(404)},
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
	target.do("POST", "/restore", source.do("POST", "/backup", nil).want(200).Body).want(200)
	want(target, name)

	// Without a name, a backup has nothing that an earlier release would refuse.
	source.do("PUT", "/site", fields{"name": ""}).want(200)
	want(source, "")
	empty := newCluster(t, clusterOptions{}).owner()

	empty.do("POST", "/restore", source.do("POST", "/backup", nil).want(200).Body).want(200)
	empty.do("GET", "/znodes?path=/cairn/site", nil).want(404)
}
