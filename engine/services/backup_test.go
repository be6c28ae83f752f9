package services_test

import (
	"bytes"
	"strings"
	"testing"

	v1 "cairn/engine/api"
	"cairn/engine/control/metastore"
	"cairn/engine/storage/backup/archive"
)

func TestBackupLeavesOutAPartlyRestoredTopic(t *testing.T) {
	t.Parallel()
	c := newCluster(t, clusterOptions{})
	store := metastore.New(c.node(1).Components(t).Ensemble)
	must(0, store.Write(t.Context(), metastore.Upsert("/cairn/restoring/partial", nil)...))(t) // as an interrupted restore leaves it
	for _, name := range []string{"partial", "closed"} {
		c.owner().do("POST", "/topics", fields{"name": name, "settings": fields{"max.message.bytes": "0"}}).want(201)
	}
	saved := must(archive.Open(bytes.NewReader(c.owner().do("POST", "/backup?unencrypted=true", nil).want(200).Body), 1<<20))(t)
	if topics := saved.Manifest.Topics; len(topics) != 1 || topics[0].Name != "closed" {
		t.Fatalf("the backup has the topics %+v", topics)
	}
}

func TestFirstBootFileIsSkippedAfterARestore(t *testing.T) {
	t.Parallel()
	h := newCluster(t, clusterOptions{}).owner()
	skipped := func() string {
		return fetchJSON[v1.SitePlan](h, "POST", "/site-file", []byte(`{"initial":"first-boot","dry_run":true}`)).Skipped
	}
	before := skipped()
	h.do("POST", "/restore", h.do("POST", "/backup?unencrypted=true", nil).want(200).Body).want(200)
	if after := skipped(); before != "" || !strings.Contains(after, "restored") {
		t.Fatalf("the reason is %q before the restore, and %q after it", before, after)
	}
}
