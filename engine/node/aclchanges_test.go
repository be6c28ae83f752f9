package node

import (
	"bytes"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/acl"
	"cairn/engine/ensemble/dump"
	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// withACLs are the settings of a broker whose clients log in and are judged.
func withACLs(uint64) map[string]string {
	return map[string]string{"listeners": loginAnywhere, "authorizer.class.name": standardAuthorizer, "super.users": "User:boss"}
}

// user is a client of one.
type user struct {
	*kadm.Client
	kgo *kgo.Client
}

func asUser(t *testing.T, at net.Addr, name string) user {
	t.Helper()
	cl, err := kgo.NewClient(kafkaDialer, kgo.SeedBrokers(at.String()), kgo.SASL(scram.Auth{User: name, Pass: "correct horse"}.AsSha256Mechanism()), kgo.RequestRetries(3))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return user{kadm.NewClient(cl), cl}
}

// request puts a request to one node, and not to whom a client would choose.
func (u user) request(t *testing.T, node uint64, req kmsg.Request) kmsg.Response {
	t.Helper()
	got, err := u.kgo.Broker(int(node)).Request(t.Context(), req)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// may tells whether a node lets the user describe a topic, there or not.
func (u user) may(t *testing.T, node uint64, topic string) bool {
	t.Helper()
	req, one := kmsg.NewPtrMetadataRequest(), kmsg.NewMetadataRequestTopic()
	one.Topic = &topic
	req.Topics = append(req.Topics, one)
	return u.request(t, node, req).(*kmsg.MetadataResponse).Topics[0].ErrorCode != kerr.TopicAuthorizationFailed.Code
}

// grant has a node make the ACL of readers.
func (u user) grant(t *testing.T, node uint64, topic string) int16 {
	t.Helper()
	req, one := kmsg.NewPtrCreateACLsRequest(), kmsg.NewCreateACLsRequestCreation()
	one.ResourceType, one.ResourcePatternType, one.ResourceName = kmsg.ACLResourceTypeTopic, kmsg.ACLResourcePatternTypePrefixed, topic
	one.Principal, one.Host, one.Operation, one.PermissionType = "User:anna", "*", kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow
	req.Creations = append(req.Creations, one)
	return u.request(t, node, req).(*kmsg.CreateACLsResponse).Results[0].ErrorCode
}

func readers(topic string) *kadm.ACLBuilder {
	return kadm.NewACLs().Allow("User:anna").AllowHosts().Topics(topic).Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternPrefixed)
}

// An ACL that is made at one node counts at once there and soon on the others, wherever the
// controller is, and so does its end.
func TestACLsAreTheClusters(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := threeBrokersWith(t, withACLs)
		for _, user := range []string{"boss", "anna"} {
			if err := s.nodes[1].accounts.Users.Create(t.Context(), user, "correct horse", auth.NoRole, false); err != nil {
				t.Fatal(err)
			}
		}
		s.awaitAccounts(2, 0)
		for id, n := range s.nodes {
			at := n.Addresses()[KafkaLogin]
			boss, anna := asUser(t, at, "boss"), asUser(t, at, "anna")
			topic := fmt.Sprint("t", id)
			if anna.may(t, id, topic) {
				t.Errorf("node %d: anna may see the topic without an ACL", id)
			}
			if code := anna.grant(t, id, topic); code != kerr.ClusterAuthorizationFailed.Code {
				t.Errorf("node %d: anna makes an ACL: %d", id, code)
			}
			if anna.may(t, id, topic) {
				t.Errorf("node %d: anna has given herself a right", id)
			}
			if code := boss.grant(t, id, topic); code != 0 {
				t.Fatalf("node %d: the boss makes an ACL: %d", id, code)
			}
			if !anna.may(t, id, topic) {
				t.Errorf("node %d: the ACL does not count where it was made", id)
			}
			for other := range s.nodes {
				waitSoon(t, fmt.Sprintf("the ACL to count on node %d", other), func() bool { return anna.may(t, other, topic) })
			}
			if gone, err := boss.DeleteACLs(t.Context(), readers(topic)); err != nil || len(gone) != 1 || len(gone[0].Deleted) != 1 {
				t.Fatalf("%+v %v", gone, err)
			}
			waitSoon(t, "the ACL to count no more", func() bool { return !anna.may(t, id, topic) })
		}
	})
}

// soon waits for a state.
func waitSoon(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(20 * time.Second); !ok(); <-time.After(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("waited 20 s for %s", what)
		}
	}
}

// Backups hold ACLs. A restore brings them back, and takes away what was made since; one without
// ACLs leaves them alone. Nothing else below /cairn can be put in that way, and nobody but an admin
// restores.
func TestACLsAreInBackups(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t.TempDir())
	for name, value := range withACLs(1) {
		cfg.Kafka.Settings[name] = value
	}
	n := open(t, cfg)
	defer func() { closeNode(t, n) }()
	code, before := request(t, n, "GET", "snapshot?format=cairn", nil)
	if code != 200 {
		t.Fatalf("%d %s", code, before)
	}
	for name, role := range map[string]auth.Role{"boss": auth.NoRole, "anna": auth.Admin} {
		if err := n.accounts.Users.Create(t.Context(), name, "correct horse", role, false); err != nil {
			t.Fatal(err)
		}
	}
	boss := asUser(t, n.Addresses()[KafkaLogin], "boss")
	grant := func(topics ...string) {
		t.Helper()
		for _, topic := range topics {
			if made, err := boss.CreateACLs(t.Context(), readers(topic)); err != nil || made[0].Err != nil {
				t.Fatalf("%+v %v", made, err)
			}
		}
	}
	there := func() string {
		var names []string
		all := acl.Filter{Type: acl.AnyType, Pattern: acl.AnyPattern, Operation: acl.AnyOperation, Permission: acl.AnyPermission}
		for b := range n.broker.Catalog().ACLs.Matching(all) {
			names = append(names, b.Name)
		}
		return strings.Join(names, " ")
	}
	restore := func(file []byte, want int) string {
		t.Helper()
		code, reported := request(t, n, "POST", "restore", bytes.NewReader(file))
		if code != want {
			t.Fatalf("%d %s, want %d", code, reported, want)
		}
		return string(reported)
	}
	grant("a", "b/%", "c")
	code, backup := request(t, n, "GET", "snapshot?format=cairn", nil)
	if code != 200 {
		t.Fatalf("%d %s", code, backup)
	}
	if _, err := boss.DeleteACLs(t.Context(), readers("a")); err != nil {
		t.Fatal(err)
	}
	grant("d")
	restore(before, 200)
	if got := there(); got != "b/% c d" {
		t.Errorf("after a backup without ACLs there are those for %s", got)
	}
	restore(backup, 200)
	eventually(t, "the ACLs are those of the backup", func() bool { return there() == "a b/% c" })
	for _, p := range []string{"/cairn/secret/tokens/eve", "/cairn/secret/users/eve/x", catalog.ACLsPath + "/../x", catalog.ControllerPath} {
		var file bytes.Buffer
		file.Write(before)
		if err := dump.WriteOwn(&file, []dump.Own{{Path: p}}); err != nil {
			t.Fatal(err)
		}
		if reported := restore(file.Bytes(), 400); !strings.Contains(reported, "is internal cluster state") {
			t.Error(reported)
		}
	}
	// A new node without users would take ACLs from anybody.
	closeNode(t, n)
	n = open(t, testConfig(t.TempDir()))
	if reported := restore(backup, 403); !strings.Contains(reported, "create an admin first") || there() != "" {
		t.Errorf("%s; there are ACLs for %q", reported, there())
	}
	if err := n.accounts.Users.Create(t.Context(), "anna", "correct horse", auth.Admin, false); err != nil {
		t.Fatal(err)
	}
	restore(backup, 200)
	if got := strings.Fields(there()); !slices.Equal(got, []string{"a", "b/%", "c"}) {
		t.Errorf("on a new node there are ACLs for %s", got)
	}
}

// Backups hold users if that is asked for. After a restore they log in with the passwords that they
// had, and others stay.
func TestUsersAreInBackupsOnRequest(t *testing.T) {
	t.Parallel()
	n := open(t, testConfig(t.TempDir()))
	defer func() { closeNode(t, n) }()
	make := func(name, password string, role auth.Role) {
		t.Helper()
		if err := n.accounts.Users.Create(t.Context(), name, password, role, false); err != nil {
			t.Fatal(err)
		}
	}
	make("anna", "correct horse", auth.Admin)
	make("bert/ä", "battery staple", auth.Viewer)
	make("eve", "battery staple", auth.NoRole)
	_, without := request(t, n, "GET", "snapshot?format=cairn", nil)
	code, backup := request(t, n, "GET", "snapshot?format=cairn-users", nil)
	if code != 200 || bytes.Contains(without, []byte("SCRAM")) || len(backup) <= len(without) {
		t.Fatalf("%d: %d bytes with users, %d without", code, len(backup), len(without))
	}

	eve, _ := n.accounts.Users.Find("eve")

	closeNode(t, n)
	n = open(t, testConfig(t.TempDir()))
	if code, reported := request(t, n, "POST", "restore", bytes.NewReader(backup)); code != 403 || n.accounts.Users.Any() {
		t.Errorf("anybody may bring users in: %d %s", code, reported)
	}
	make("anna", "correct horse", auth.Admin)
	make("zoe", "battery staple", auth.NoRole)
	make("eve", "another one", auth.Admin)
	if code, reported := request(t, n, "POST", "restore", bytes.NewReader(backup)); code != 200 {
		t.Fatalf("%d %s", code, reported)
	}
	waitSoon(t, "the users", func() bool { return len(n.accounts.Users.All()) == 4 })
	for name, role := range map[string]auth.Role{"anna": auth.Admin, "bert/ä": auth.Viewer, "eve": auth.NoRole, "zoe": auth.NoRole} {
		if u, ok := n.accounts.Users.Find(name); !ok || u.Role() != role {
			t.Errorf("%s is there: %v, as %q", name, ok, u.Role())
		}
	}
	now, _ := n.accounts.Users.Find("eve")
	if !reflect.DeepEqual(now, eve) {
		t.Error("eve has another password than before")
	}
}
