//go:build security

package security

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/test/harness"
)

// rightsRoles are the clients of the table, in the order of its letters. Each but the first is also
// the name of a user. "superuser" has no role, and is listed in super.users if there is an authorizer.
// As in ZooKeeper, that name also matches every znode ACL with the sasl scheme.
var rightsRoles = []string{"anonymous", "plain", "viewer", "admin", "superuser"}

const rightsAuthorizer = `"authorizer.class.name" = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
"super.users" = "User:superuser"
`

// rightsModes are the ways of configuring Kafka ACLs, in the order of the table's columns.
var rightsModes = []struct {
	name, settings string
	granted        bool // ACLs allow every user everything
}{
	{"no authorizer", "", false},
	{"allow everyone if no ACL is found", rightsAuthorizer + `"allow.everyone.if.no.acl.found" = true`, false},
	{"no ACL", rightsAuthorizer, false},
	{"ACLs allow everything", rightsAuthorizer, true},
}

// A cell has the initial of each role that may do something, and a dash for each role that may not.
// A row with a single cell applies to all modes.
const (
	rightsRead   = "apvas apvas ---as apvas"
	rightsChange = "ap-as ap-as ---as apvas"
	rightsManage = "---a- ---as ---as apvas"
)

// rightsTable is run from top to bottom. The last rows change passwords and ACLs.
var rightsTable = []struct {
	name, want string
	do         func(*rightsClient) error
}{
	{"HTTP: health", "apvas", rightsHTTP("GET", "/healthz", "")},
	{"HTTP: listeners", "-pvas", rightsHTTP("GET", "/listeners", "")},
	{"HTTP: metrics", "--va-", rightsHTTP("GET", "/metrics", "")},
	{"HTTP: ZooKeeper's statistics", "--va-", rightsHTTP("GET", "/commands/mntr", "")},
	{"HTTP: reset those statistics", "---a-", rightsHTTP("GET", "/commands/srst", "")},
	{"HTTP: profile", "---a-", rightsHTTP("GET", "/debug/pprof/goroutine", "")},
	{"HTTP: back up the users, with a closed root znode", "---a-", rightsHTTP("GET", "/commands/snapshot?format=cairn-users", "")},
	{"HTTP: pause rebalancing", "---a-", rightsHTTP("PUT", "/api/v1/rebalance", `{"paused":true}`)},
	{"HTTP: list users", "---a-", rightsHTTP("GET", "/api/v1/users", "")},
	{"HTTP: create a user", "---a-", rightsHTTP("POST", "/api/v1/users", `{"name":"by-http","password":"another password"}`)},
	{"HTTP: change a password", "---a-", rightsHTTP("PATCH", "/api/v1/users/other", `{"password":"`+harness.Password+`"}`)},
	{"HTTP: change a role", "---a-", rightsHTTP("PATCH", "/api/v1/users/other", `{"role":"none"}`)},
	{"HTTP: issue an admin's certificate", "---a-", rightsHTTP("POST", "/api/v1/users/admin/certificates", "")},

	{"ZooKeeper: read with an ACL for everyone", "apvas", rightsZK("get", "/open")},
	{"ZooKeeper: write with an ACL for everyone", "ap-as", rightsZK("set", "/open", "x")},
	{"ZooKeeper: read with an ACL for another user", "---a-", rightsZK("get", "/closed")},
	{"ZooKeeper: write with an ACL for another user", "---a-", rightsZK("set", "/closed", "x")},
	{"ZooKeeper: write with ACLs for two users", "-p-a-", rightsZK("set", "/shared", "x")},
	{"ZooKeeper: read Kafka's metadata", "--va-", rightsZK("ls", "/cairn/kafka")},
	{"ZooKeeper: write Kafka's metadata", "-----", rightsZK("set", "/cairn/kafka", "x")},
	{"ZooKeeper: read a user", "-----", rightsZK("get", "/cairn/secret/users/admin")},
	{"ZooKeeper: list the users", "-----", rightsZK("ls", "/cairn/secret/users")},
	{"ZooKeeper: measure the users with a quota", "-----", rightsZK("create", "/zookeeper/quota/cairn")},

	{"Kafka: describe a topic", rightsRead, (*rightsClient).describeTopic},
	{"Kafka: fetch", rightsRead, (*rightsClient).fetch},
	{"Kafka: produce", rightsChange, (*rightsClient).produce},
	{"Kafka: commit an offset", rightsChange, (*rightsClient).commit},
	{"Kafka: create and delete a topic", rightsChange, (*rightsClient).createAndDeleteTopic},
	{"Kafka: change a topic's settings", rightsChange, (*rightsClient).alterTopic},
	{"Kafka: set a quota", rightsChange, (*rightsClient).setQuota},
	{"Kafka: create an own token", "-p-as -p-as -p-as -pvas", func(c *rightsClient) error { return c.createToken(c.role) }},
	{"Kafka: create an admin's token", "---a- ---as ---as -pvas", func(c *rightsClient) error { return c.createToken("root") }},
	{"Kafka: read an admin's token", "----- ---as ---as -pvas", (*rightsClient).readToken},
	{"Kafka: create a user", rightsManage, func(c *rightsClient) error { return c.setPassword("by-" + c.role) }},
	{"Kafka: change another user's password", rightsManage, func(c *rightsClient) error { return c.setPassword("other") }},
	{"Kafka: change an admin's password", "---a- ---as ---as ---as", func(c *rightsClient) error { return c.setPassword("root") }},
	{"Kafka: change the own password", "-p-as -p-as ---as ap-as", func(c *rightsClient) error { return c.setPassword(c.role) }},
	{"Kafka: create an ACL on a topic", "----- ap-as ---as apvas", func(c *rightsClient) error { return c.allow(kmsg.ACLResourceTypeTopic, "unused") }},
	{"Kafka: create an ACL on a user", "----- ---as ---as apvas", func(c *rightsClient) error { return c.allow(kmsg.ACLResourceTypeUser, "User:root") }},
	{"Kafka: delete an ACL on a user", "----- ---as ---as apvas", (*rightsClient).deleteUserACLs},
	{"Kafka: create an ACL on the cluster", "----- ---as ---as apvas", func(c *rightsClient) error { return c.allow(kmsg.ACLResourceTypeCluster, "kafka-cluster") }},
}

func TestRightsOfEachRoleOnEachPath(t *testing.T) {
	for column, mode := range rightsModes {
		t.Run(mode.name, func(t *testing.T) {
			clients := rightsSetUp(t, mode.settings, mode.granted)
			for _, row := range rightsTable {
				cells, got := strings.Fields(row.want), ""
				for _, c := range clients {
					switch err := row.do(c); {
					case err == nil:
						got += c.role[:1]
					case rightsIsDenial(err):
						got += "-"
					default:
						t.Errorf("%s as %s: %v", row.name, c.role, err)
					}
				}
				if want := cells[column%len(cells)]; got != want {
					t.Errorf("%s: allowed for %s, want %s", row.name, got, want)
				}
			}
		})
	}
}

var errRightsDenied = errors.New("denied")

// rightsIsDenial distinguishes a refusal for lack of rights from any other failure.
func rightsIsDenial(err error) bool {
	return slices.ContainsFunc([]error{
		errRightsDenied, kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed,
		kerr.DelegationTokenAuthorizationFailed, kerr.DelegationTokenRequestNotAllowed, kerr.SecurityDisabled,
	}, func(denial error) bool { return errors.Is(err, denial) })
}

// rightsClient is one role's view of a node.
type rightsClient struct {
	*cluster
	role    string
	kafka   *kgo.Client
	admin   *kadm.Client
	topicID [16]byte // of the topic t
}

// rightsSetUp starts a node with users, a topic and znodes, and returns a client for each role.
func rightsSetUp(t *testing.T, settings string, granted bool) (clients []*rightsClient) {
	sasl := harness.Address(t)
	config := fmt.Sprintf("[kafka]\nlisteners = \"PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://%s\"\n"+
		"\"delegation.token.secret.key\" = \"a key\"\n%s", sasl, settings)
	c := startCluster(t, harness.Config{TOML: config})
	for name, role := range map[string]string{"plain": "", "viewer": "viewer", "admin": "admin", "superuser": "", "other": "", "root": "admin"} {
		c.CreateUser(name, "--zookeeper", "--role="+role)
	}
	c.File("password", harness.Password)
	c.CLI("topic", "create", "t", "--partitions", "1")
	rightsCreateZnodes(t, c.Nodes[0].ZooKeeper)
	for _, role := range rightsRoles {
		var opts []kgo.Opt
		if role != "anonymous" {
			opts = []kgo.Opt{kgo.SeedBrokers(sasl), scramLogin(role)}
		}
		kafka := c.Kafka(opts...)
		clients = append(clients, &rightsClient{cluster: c, role: role, kafka: kafka, admin: kadm.NewClient(kafka)})
	}
	admin := clients[slices.Index(rightsRoles, "admin")]
	harness.Must(t, admin.createToken("root"))
	topics, err := admin.admin.ListTopics(harness.Context(t), "t")
	harness.Must(t, err)
	for _, client := range clients {
		client.topicID = topics["t"].ID
	}
	for kind := kmsg.ACLResourceTypeTopic; granted && kind <= kmsg.ACLResourceTypeUser; kind++ {
		name := "*"
		if kind == kmsg.ACLResourceTypeCluster {
			name = "kafka-cluster"
		}
		harness.Must(t, admin.allow(kind, name))
	}
	return clients
}

func rightsCreateZnodes(t *testing.T, address string) {
	conn, _, err := zk.Connect([]string{address}, 10*time.Second, zk.WithLogInfo(false))
	harness.Must(t, err)
	defer conn.Close()
	only := func(users ...string) (acls []zk.ACL) {
		for _, user := range users {
			acls = append(acls, zk.ACL{Perms: zk.PermAll, Scheme: "sasl", ID: user})
		}
		return acls
	}
	for path, acls := range map[string][]zk.ACL{"/open": zk.WorldACL(zk.PermAll), "/closed": only("other"), "/shared": only("plain", "viewer")} {
		_, err := conn.Create(path, nil, 0, acls)
		harness.Must(t, err)
	}
	_, err = conn.SetACL("/", only("other"), -1)
	harness.Must(t, err)
}

func rightsHTTP(method, path, body string) func(*rightsClient) error {
	return func(c *rightsClient) error {
		n := c.Nodes[0].As("")
		if c.role != "anonymous" {
			n.User = c.role
		}
		response, err := n.Request(method, path, "application/json", strings.NewReader(body))
		harness.Must(c.t, err)
		defer response.Body.Close()
		switch response.StatusCode {
		case http.StatusOK, http.StatusCreated, http.StatusNoContent:
			return nil
		case http.StatusUnauthorized, http.StatusForbidden:
			return errRightsDenied
		}
		return errors.New(response.Status)
	}
}

func rightsZK(args ...string) func(*rightsClient) error {
	return func(c *rightsClient) error {
		line := slices.Concat([]string{"zk", "--servers", c.Nodes[0].ZooKeeper}, args)
		if c.role != "anonymous" {
			line = append(line, "--user", c.role, "--password-file", "password")
		}
		_, err := c.Nodes[0].TryCLI("", line...)
		if err != nil && strings.Contains(err.Error(), zk.ErrNoAuth.Error()) {
			return errRightsDenied
		}
		return err
	}
}

func (c *rightsClient) describeTopic() error {
	request, topic := kmsg.NewPtrMetadataRequest(), "t"
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	response, err := request.RequestWith(harness.Context(c.t), c.kafka)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].ErrorCode)
}

// fetch reads the record that it first writes through the Unix socket, without a consumer group.
func (c *rightsClient) fetch() error {
	c.CLI("produce", "t", "a record")
	c.kafka.AddConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().AtStart()}})
	defer c.kafka.PurgeTopicsFromConsuming("t")
	return c.kafka.PollFetches(harness.Context(c.t)).Err()
}

func (c *rightsClient) produce() error {
	return c.kafka.ProduceSync(harness.Context(c.t), &kgo.Record{Topic: "t", Value: []byte("x")}).FirstErr()
}

func (c *rightsClient) commit() error {
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group, request.Generation = "g", -1
	request.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", TopicID: c.topicID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}}}}
	response, err := request.RequestWith(harness.Context(c.t), c.kafka)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

func (c *rightsClient) createAndDeleteTopic() error {
	c.CLI("topic", "create", "old-"+c.role)
	_, created := c.admin.CreateTopic(harness.Context(c.t), 1, 1, nil, "new-"+c.role)
	_, deleted := c.admin.DeleteTopic(harness.Context(c.t), "old-"+c.role)
	if (created == nil) != (deleted == nil) {
		return fmt.Errorf("only one succeeded: %s", fmt.Sprint(created, deleted))
	}
	return created
}

func (c *rightsClient) alterTopic() error {
	altered, err := c.admin.AlterTopicConfigs(harness.Context(c.t), []kadm.AlterConfig{{Name: "retention.ms", Value: kadm.StringPtr("-1")}}, "t")
	if err != nil {
		return err
	}
	return altered[0].Err
}

func (c *rightsClient) setQuota() error {
	altered, err := c.admin.AlterClientQuotas(harness.Context(c.t), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: kadm.StringPtr("other")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1000}},
	}})
	if err != nil {
		return err
	}
	return altered[0].Err
}

func (c *rightsClient) createToken(owner string) error {
	_, err := c.admin.CreateDelegationToken(harness.Context(c.t), kadm.CreateDelegationToken{Owner: &kadm.Principal{Type: "User", Name: owner}})
	return err
}

func (c *rightsClient) readToken() error {
	tokens, err := c.admin.DescribeDelegationTokens(harness.Context(c.t), kadm.Principal{Type: "User", Name: "root"})
	if err == nil && len(tokens) == 0 {
		return errRightsDenied
	}
	return err
}

func (c *rightsClient) setPassword(user string) error {
	altered, err := c.admin.AlterUserSCRAMs(harness.Context(c.t), nil, []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: harness.Password}})
	return cmp.Or(err, altered.Error())
}

// allow creates an ACL that allows every user everything on a resource.
func (c *rightsClient) allow(kind kmsg.ACLResourceType, name string) error {
	request := kmsg.NewPtrCreateACLsRequest()
	request.Creations = []kmsg.CreateACLsRequestCreation{{
		ResourceType: kind, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:*", Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}
	response, err := request.RequestWith(harness.Context(c.t), c.kafka)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Results[0].ErrorCode)
}

func (c *rightsClient) deleteUserACLs() error {
	request := kmsg.NewPtrDeleteACLsRequest()
	request.Filters = []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceTypeAny, ResourceName: kmsg.StringPtr("User:root"), ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}}
	response, err := request.RequestWith(harness.Context(c.t), c.kafka)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Results[0].ErrorCode)
}
