package services_test

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"

	"cairn/engine/servicekit/route"
	"cairn/engine/services/httpapi/kafkaapi"
)

// uniqueName returns a name that no other test uses on a shared node.
func uniqueName() string { return "k" + strings.ToLower(rand.Text()[:12]) }

// newTopic creates a topic, and returns its name and its path.
func (h client) newTopic(partitions int32, settings map[string]string) (name, path string) {
	h.c.t.Helper()
	name = uniqueName()
	h.do("POST", "/topics", kafkaapi.TopicCreation{Name: name, PartitionCount: &partitions, Settings: settings}).want(201)
	return name, "/topics/" + name
}

// retry repeats a request while the response says that the cluster is not ready for it.
func (h client) retry(method, path string, body any) (r *result) {
	h.c.t.Helper()
	eventually(h.c.t, method+" "+path+" is available", func() bool {
		r = h.do(method, path, body)
		return r.Status != 503
	})
	return r
}

// fetchJSON returns the body of a successful request.
func fetchJSON[T any](h client, method, path string, body any) (v T) {
	h.c.t.Helper()
	h.retry(method, path, body).want(200).into(&v)
	return v
}

// awaitJSON repeats a GET request until its result is accepted. It is for figures that a response
// leaves out if a broker is slow.
func awaitJSON[T any](h client, path string, accept func(T) bool) (v T) {
	h.c.t.Helper()
	defer func() {
		if h.c.t.Failed() {
			h.c.t.Logf("last result of %s: %+v", path, v)
		}
	}()
	eventually(h.c.t, path+" has the expected result", func() bool {
		v = fetchJSON[T](h, "GET", path, nil)
		return accept(v)
	})
	return v
}

func isInt64(p *route.Int64, want int64) bool { return p != nil && int64(*p) == want }

func TestTopicLifecycle(t *testing.T) {
	h := openCluster(t).anonymous()
	name, path := h.newTopic(2, map[string]string{"retention.ms": "-1"})
	h.do("POST", "/topics", kafkaapi.TopicCreation{Name: name}).wantError(409, "topic_already_exists")
	h.do("POST", "/topics", `{"name":"a b"}`).wantError(400, "invalid_topic_exception")
	h.do("POST", "/topics", `{"name":"x","replication_factor":2}`).wantError(400, "invalid_replication_factor")
	h.do("POST", "/topics", `{"name":"x","settings":{"retention.ms":"soon"}}`).wantError(400, "invalid_config")

	h.do("POST", path+"/partitions", `{"partition_count":3}`).want(204)
	h.do("POST", path+"/partitions", `{"partition_count":2}`).wantError(400, "invalid_partitions")
	h.do("PUT", path+"/replication-factor", `{"replication_factor":2}`).wantError(400, "invalid_replication_factor")
	h.produceNumbers(path, 2, 10)
	awaitJSON(h, path, func(d kafkaapi.TopicDetail) bool {
		p := d.Partitions[2]
		return d.PartitionCount == 3 && d.ReplicationFactor == 1 && isInt64(d.Records, 10) && d.SizeBytes != nil && *d.SizeBytes > 100 &&
			*p.Leader == 1 && isInt64(p.EndOffset, 10) && p.Replicas[0].InSync && isInt64(p.Replicas[0].SizeBytes, int64(*d.SizeBytes))
	})

	for _, c := range []struct {
		body           string
		start, deleted route.Int64
	}{
		{`{"all":true,"dry_run":true}`, 10, 10},
		{`{"partitions":[2],"before_offset":2}`, 2, 2},
		{`{"partitions":[2],"before_offset":1}`, 2, 0},
		{fmt.Sprintf(`{"before_timestamp_ms":%d}`, firstTimestamp+5000), 5, 3},
	} {
		got := fetchJSON[kafkaapi.TrimResult](h, "POST", path+"/trim", c.body).Partitions
		if last := got[len(got)-1]; last.StartOffset != c.start || last.Deleted != c.deleted {
			t.Errorf("trim %s: %+v", c.body, got)
		}
	}
	for _, body := range []string{`{}`, `{"all":true,"before_offset":1}`, `{"before_offset":-1}`, `{"partitions":[2],"before_offset":11}`, `{"partitions":[],"all":true}`} {
		h.do("POST", path+"/trim", body).wantError(400, "invalid_request")
	}
	h.wantValues(path+"/records", "5 6 7 8 9")

	h.do("DELETE", path, nil).want(204)
	for _, route := range []string{"", "/settings", "/records", "/tail", "/series", "/export", "/summary", "/summary/stream", "/transactions"} {
		h.do("GET", path+route, nil).wantError(404, "unknown_topic_or_partition")
	}
	h.do("POST", path+"/value", "1").wantError(404, "unknown_topic_or_partition")
	h.do("DELETE", path, nil).wantError(404, "unknown_topic_or_partition")
}

func TestTopicListIsFilteredAndPaginated(t *testing.T) {
	h, prefix := openCluster(t).anonymous(), uniqueName()
	for _, suffix := range []string{"c", "a", "b"} {
		h.do("POST", "/topics", kafkaapi.TopicCreation{Name: prefix + suffix}).want(201)
	}
	h.produceNumbers("/topics/"+prefix+"b", 0, 4)
	query := "/topics?limit=2&filter=" + strings.ToUpper(prefix)
	first := awaitJSON(h, query, func(p route.Page[kafkaapi.Topic]) bool { return isInt64(p.Items[1].Records, 4) })
	second := fetchJSON[route.Page[kafkaapi.Topic]](h, "GET", query+"&after="+first.Next, nil)
	if first.Total != 3 || len(first.Items) != 2 || len(second.Items) != 1 || second.Items[0].Name != prefix+"c" || second.Next != "" {
		t.Fatalf("%+v, then %+v", first, second)
	}
}

func TestTopicAndBrokerSettings(t *testing.T) {
	h := openCluster(t).anonymous()
	_, topic := h.newTopic(1, nil)
	want := func(path, name, value, source string) kafkaapi.Setting {
		t.Helper()
		list := fetchJSON[kafkaapi.Settings](h, "GET", path, nil).Settings
		s := list[slices.IndexFunc(list, func(s kafkaapi.Setting) bool { return s.Name == name })]
		if s.Source != source || value != "" && *s.Value != value {
			t.Fatalf("%s: %+v, want %s from %s", path, s, value, source)
		}
		return s
	}
	h.do("PATCH", topic+"/settings", `{"set":{"retention.ms":"1000"},"dry_run":true}`).want(204)
	inherited := *want(topic+"/settings", "retention.ms", "", "default").Value
	h.do("PATCH", topic+"/settings", `{"set":{"retention.ms":"1000"}}`).want(204)
	if s := want(topic+"/settings", "retention.ms", "1000", "topic"); *s.Inherited != inherited || !s.HasEffect || s.Type != "long" {
		t.Errorf("%+v", s)
	}
	h.do("PATCH", topic+"/settings", `{"unset":["retention.ms"]}`).want(204)
	want(topic+"/settings", "retention.ms", inherited, "default")
	h.do("PATCH", topic+"/settings", `{"set":{"retention":"1"}}`).wantError(400, "invalid_config")
	h.do("PATCH", topic+"/settings", `{}`).wantError(400, "invalid_request")

	const name = "log.cleaner.delete.retention.ms"
	h.do("PATCH", "/settings", `{"set":{"`+name+`":"5000"}}`).want(204)
	want("/settings", name, "5000", "cluster")
	h.do("PATCH", "/settings?node=1", `{"set":{"`+name+`":"6000"}}`).want(204)
	if s := want("/settings?node=1", name, "6000", "node"); *s.Inherited != "5000" {
		t.Errorf("%+v", s)
	}
	h.do("PATCH", "/settings?node=1", `{"unset":["`+name+`"]}`).want(204)
	h.do("PATCH", "/settings", `{"unset":["`+name+`"]}`).want(204)
	want("/settings", name, "", "default")
	h.do("GET", "/settings?node=9", nil).wantError(404, "node_not_found")
}

func TestACLsDecideWhatAUserCanDoOverHTTP(t *testing.T) {
	c := securedCluster(t)
	admin, alice := c.as("admin"), c.as("alice")
	name, path := admin.newTopic(1, nil)
	list := "/topics?filter=" + name
	if page := fetchJSON[route.Page[kafkaapi.Topic]](alice, "GET", list, nil); page.Total != 0 {
		t.Fatalf("alice sees %+v", page)
	}
	grant := func(operation string) {
		admin.do("POST", "/acls", kafkaapi.KafkaACLs{ACLs: []kafkaapi.KafkaACL{
			{Principal: "alice", Operation: operation, ResourceType: "topic", ResourceName: name[:10], Pattern: "prefixed"},
		}}).want(204)
	}
	grant("write")
	readRoutes := []string{"/records", "/series", "/tail", "/export", "/summary", "/summary/stream"}
	for _, route := range readRoutes { // while the topic is empty, too
		alice.do("GET", path+route, nil).wantError(403, "topic_authorization_failed")
	}
	alice.do("POST", path+"/value", "7").want(200)
	alice.do("POST", path+"/trim", `{"all":true}`).wantError(403, "topic_authorization_failed")
	awaitJSON(alice, list, func(p route.Page[kafkaapi.Topic]) bool {
		return isInt64(p.Items[0].Records, 1) && p.Items[0].SizeBytes == nil
	})

	grant("read")
	alice.wantValues(path+"/records", "7")
	acls := fetchJSON[route.Page[kafkaapi.KafkaACL]](admin, "GET", "/acls?principal=alice&resource_name="+name, nil).Items
	want := kafkaapi.KafkaACL{Principal: "User:alice", Operation: "read", ResourceType: "topic", ResourceName: name[:10], Pattern: "prefixed", Permission: "allow", Host: "*"}
	if len(acls) != 2 || acls[0] != want {
		t.Fatalf("%+v", acls)
	}

	tail := alice.stream(path + "/tail")
	var line struct {
		kafkaapi.TailEvent
		Error *route.Problem
	}
	tail.next(&line)
	revoke := "/acls?principal=alice&operation=read&resource_type=topic&resource_name=" + name[:10]
	admin.do("DELETE", revoke, nil).wantError(404, "acl_not_found")
	admin.do("DELETE", revoke+"&pattern=prefixed", nil).want(204)
	admin.do("POST", path+"/value", "8").want(200)
	if tail.next(&line); len(line.Records) > 0 || line.Error == nil || line.Error.Status != 403 {
		t.Fatalf("after the ACL is deleted, the tail sends %+v", line)
	}
	admin.do("DELETE", "/acls", nil).wantError(400, "invalid_request")
	admin.do("POST", "/acls", `{"acls":[{"principal":"alice","operation":"read","resource_type":"topic"}]}`).wantError(400, "invalid_request")
}

func TestQuotas(t *testing.T) {
	h, user := openCluster(t).anonymous(), uniqueName()
	entity := kafkaapi.QuotaEntity{User: user, ClientID: "*"}
	limits := func() map[string]float64 {
		for _, q := range fetchJSON[route.Page[kafkaapi.Quota]](h, "GET", "/quotas", nil).Items {
			if q.QuotaEntity == entity {
				return q.Limits
			}
		}
		return nil
	}
	h.do("PATCH", "/quotas", kafkaapi.QuotaChange{QuotaEntity: entity, Set: map[string]float64{"producer_byte_rate": 1000, "consumer_byte_rate": 2000}}).want(204)
	h.do("PATCH", "/quotas", kafkaapi.QuotaChange{QuotaEntity: entity, Unset: []string{"producer_byte_rate"}}).want(204)
	if got := limits(); len(got) != 1 || got["consumer_byte_rate"] != 2000 {
		t.Fatal(got)
	}
	for _, body := range []string{`{"set":{"producer_byte_rate":1}}`, `{"user":"a"}`, `{"user":"a","set":{"speed":1}}`, `{"user":"a","set":{"producer_byte_rate":-1}}`} {
		h.do("PATCH", "/quotas", body).wantError(400, "invalid_request")
	}
	h.do("DELETE", "/quotas?user="+user, nil).wantError(404, "quota_not_found")
	h.do("DELETE", "/quotas?client_id=*&user="+user, nil).want(204)
	if got := limits(); got != nil {
		t.Fatal(got)
	}
}
