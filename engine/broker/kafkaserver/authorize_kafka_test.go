package kafkaserver

import (
	"os"
	"reflect"
	"testing"
	"time"

	"cairn/engine/kafka/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// reference is a broker of genuine Kafka with StandardAuthorizer, where anna logs in with PLAIN,
// and the super user admin.
type reference struct {
	*aclRig
	admin            *client
	activeAuthorizer *activeAuthorizer
	// without has the topic orders be gone.
	without bool
}

// Genuine Kafka wants the same rights for each API, and refuses with the same errors. KAFKA_JUDGE
// is the address of its listener SASL_PLAINTEXT; test/suites/conformance/kafka/acls starts it.
func TestKafkaJudgesAlike(t *testing.T) {
	address := os.Getenv("KAFKA_JUDGE")
	if address == "" {
		t.Skip("KAFKA_JUDGE names no broker: test/suites/conformance/kafka/acls does")
	}
	r := &reference{aclRig: &aclRig{groupRig: &groupRig{rig: &rig{t: t, address: address}}}}
	r.admin = r.as("admin")
	versions := query(r.admin, 3, &kmsg.ApiVersionsRequest{ClientSoftwareName: "cairn", ClientSoftwareVersion: "1"}, kmsg.NewPtrApiVersionsResponse())
	r.activeAuthorizer = &activeAuthorizer{anna: r.as("anna"), only: r.only, serves: func(a *api) (from, to int16) {
		for _, k := range versions.ApiKeys {
			if k.ApiKey == kmsg.Produce.Int16() {
				k.MinVersion = 3 // Kafka 4 advertises older versions, but does not serve them
			}
			if k.ApiKey == a.key {
				return max(k.MinVersion, a.min), min(k.MaxVersion, a.max)
			}
		}
		return 0, -1
	}}
	r.wait("the group to have an offset", func() bool {
		r.topic()
		req := kmsg.NewPtrOffsetCommitRequest()
		about(reflect.ValueOf(req).Elem(), "orders", r.id)
		req.Generation, req.MemberID = -1, ""
		_ = query(r.admin, 1, &kmsg.FindCoordinatorRequest{CoordinatorKey: "orders"}, kmsg.NewPtrFindCoordinatorResponse())
		return codesIn(reflect.ValueOf(query(r.admin, 9, req, kmsg.NewPtrOffsetCommitResponse()))) == nil
	})
	for _, c := range []*client{r.admin, r.activeAuthorizer.anna} {
		_ = c.conn.SetDeadline(time.Now().Add(5 * time.Minute))
	}
	r.wait("the transactional id to be known", func() bool {
		_ = query(r.admin, 1, &kmsg.FindCoordinatorRequest{CoordinatorKey: "orders", CoordinatorType: 1}, kmsg.NewPtrFindCoordinatorResponse())
		return query(r.admin, 5, transactionalID("orders"), kmsg.NewPtrInitProducerIDResponse()).ErrorCode == 0
	})
	r.activeAuthorizer.reportOperations(t)
	table := newTable()
	for _, e := range judgedAPIs {
		r.without = e.key == 19
		if a := table.find(e.key); e.key != keySASLHandshake && e.key != keySASLAuthenticate && e.key != wire.KeyApiVersions {
			r.activeAuthorizer.try(t, a, &e)
		}
	}
	r.only(nil, "") // what comes next begins without ACLs
}

// topic makes sure that the topic orders is there, or is gone: others may have changed that.
func (r *reference) topic() {
	if r.without {
		_ = query(r.admin, 5, &kmsg.DeleteTopicsRequest{TopicNames: []string{"orders"}, TimeoutMillis: 5000}, kmsg.NewPtrDeleteTopicsResponse())
		return
	}
	r.wait("the topic", func() bool {
		create := kmsg.NewPtrCreateTopicsRequest()
		create.TimeoutMillis = 5000
		create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "orders", NumPartitions: 1, ReplicationFactor: 1}}
		_ = query(r.admin, 5, create, kmsg.NewPtrCreateTopicsResponse())
		name := "orders"
		resp := query(r.admin, 12, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}, kmsg.NewPtrMetadataResponse())
		r.id = resp.Topics[0].TopicID
		return codesIn(reflect.ValueOf(resp)) == nil
	})
	r.activeAuthorizer.id = r.id
}

// only is aclRig's, through Kafka's protocol.
func (r *reference) only(needs []string, name string) {
	r.topic()
	anna := "User:anna"
	drop := &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{ResourceType: 1, ResourcePatternType: 1, Principal: &anna, Operation: 1, PermissionType: 1}}}
	_ = query(r.admin, 3, drop, kmsg.NewPtrDeleteACLsResponse())
	create := kmsg.NewPtrCreateACLsRequest()
	for _, need := range needs {
		b := rightOf(r.t, need, name)
		create.Creations = append(create.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceType(b.Type), ResourcePatternType: kmsg.ACLResourcePatternType(b.Pattern), ResourceName: b.Name,
			Principal: b.Principal, Host: b.Host, Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
		})
	}
	if codes := codesIn(reflect.ValueOf(query(r.admin, 3, create, kmsg.NewPtrCreateACLsResponse()))); codes != nil {
		r.t.Fatalf("ACLs for %v: %v", needs, codes)
	}
	r.wait("the ACLs to count", func() bool {
		got := query(r.admin, 3, &kmsg.DescribeACLsRequest{ResourceType: 1, ResourcePatternType: 1, Principal: &anna, Operation: 1, PermissionType: 1}, kmsg.NewPtrDescribeACLsResponse())
		return total(len(got.Resources), func(i int) int { return len(got.Resources[i].ACLs) }) == len(needs)
	})
}
