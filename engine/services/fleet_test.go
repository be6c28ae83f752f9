package services_test

import (
	"net"
	"strings"
	"testing"

	v1 "cairn/engine/api"
)

var fleetRows = []row{
	{ID: "listFleetSites", Path: "/fleet/sites", Want: statuses{401, 403, 200, 200}},
	{ID: "getFleetLink", Path: "/fleet/link", Want: forAdmins(200)},
	{ID: "setFleetLink", Path: "/fleet/link", Body: fields{"settings": fields{"site": "shop7"}}, Want: forAdmins(400)},
	{ID: "resumeFleetLink", Path: "/fleet/link/resume", Want: forAdmins(409)},
	{ID: "probeFleetLink", Path: "/fleet/link/probe", Want: forAdmins(409)},
	{ID: "getSupportBundle", Path: "/support-bundle", Want: forAdmins(200)},
	{ID: "getClusterUpdate", Path: "/cluster/update", Want: forViewers},
	{ID: "uploadClusterUpdate", Path: "/cluster/update/files", Body: "x", Want: forAdmins(409)},
	{ID: "startClusterUpdate", Path: "/cluster/update", Body: fields{"files": []any{}}, Want: forAdmins(400)},
	{ID: "cancelClusterUpdate", Path: "/cluster/update", Want: forAdmins(204)},
	{ID: "deleteFleetLink", Path: "/fleet/link", Want: forAdmins(204)},
}

func TestFleetLinkIsMaskedAndKeptByBackups(t *testing.T) {
	t.Parallel()
	const secret = "horse-staple-7431"
	centre := must(net.Listen("tcp", "127.0.0.1:0"))(t)
	defer centre.Close()
	source, target := newCluster(t, clusterOptions{}).owner(), newCluster(t, clusterOptions{}).owner()
	source.do("PUT", "/fleet/link", fields{"settings": fields{
		"site": "shop7", "bootstrap.servers": centre.Addr().String(),
		"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": "fleet-shop7", "sasl.password": secret,
	}}).want(204)
	target.do("POST", "/restore", source.do("POST", "/backup?unencrypted=true", nil).want(200).Body).want(200)
	for _, h := range []client{source, target} {
		if body := string(h.do("GET", "/fleet/link", nil).want(200).Body); strings.Contains(body, secret) || !strings.Contains(body, "fleet-shop7") {
			t.Fatalf("the link is %s", body)
		}
		h.do("DELETE", "/fleet/link", nil).want(204)
		if link := fetchJSON[v1.FleetLink](h, "GET", "/fleet/link", nil); len(link.Settings) > 0 {
			t.Fatalf("the deleted link is %+v", link)
		}
	}
}
