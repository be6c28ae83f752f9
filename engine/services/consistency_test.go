package services_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	v1 "cairn/engine/api"
)

func TestAllNodesReportKafkasClusterID(t *testing.T) {
	skipIfShort(t)
	c := newCluster(t, clusterOptions{Nodes: 3})
	var id string
	eventually(t, "the cluster has an ID", func() bool {
		metadata, _ := kadm.NewClient(c.kafka()).BrokerMetadata(t.Context())
		id = metadata.Cluster
		return id != ""
	})
	for n := 1; n <= 3; n++ {
		eventually(t, "the node reports that ID", func() bool {
			return fetchJSON[v1.ClusterStatus](c.anonymous().on(n), "GET", "/cluster", nil).ID == id
		})
	}
}

func TestRefusalsSayWhatToDo(t *testing.T) {
	open, secured := openCluster(t).anonymous(), securedCluster(t).as("bob")
	for want, message := range map[string]string{
		"cairn topic delete":    open.do("DELETE", "/topics/__consumer_offsets", nil).wantError(409, "internal_topic").Message,
		"cairn security enable": open.do("GET", "/acls", nil).wantError(409, "security_disabled").Message,
		"an ACL that allows":    secured.do("GET", "/topics/forbidden/records", nil).wantError(403, "topic_authorization_failed").Message,
	} {
		if !strings.Contains(message, want) {
			t.Errorf("%q is not in %q", want, message)
		}
	}
}

func TestATimeMayBeDaysAgo(t *testing.T) {
	h := openCluster(t).anonymous()
	h.do("POST", "/topics", `{"name":"days-ago"}`).want(201)
	h.do("POST", "/topics/days-ago/value?time=-3d", `"found"`).want(200)
	for from, want := range map[string]bool{"-73h": true, "-4d": true, "-71h": false, "-2d": false} {
		if r := h.do("GET", "/topics/days-ago/records?from_time="+from, nil).want(200); strings.Contains(string(r.Body), "found") != want {
			t.Errorf("from %s: %s", from, r.Body)
		}
	}
}
