package kafkaserver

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
	"cairn/engine/broker/controller"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/wire"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The codes of what a client may not do.
var (
	noTopic, noGroup, noCluster = kerr.TopicAuthorizationFailed.Code, kerr.GroupAuthorizationFailed.Code, kerr.ClusterAuthorizationFailed.Code
	noTransaction, noTokens     = kerr.TransactionalIDAuthorizationFailed.Code, kerr.DelegationTokenAuthDisabled.Code
)

// judgedAPI is one way to use an API.
type judgedAPI struct {
	key    int16
	needs  string // operation and type of each, such as "read topic, read group"
	denied int16  // 0: the name is left out of the response
	byID   int16  // from this version on topics are named by id alone; 0: never
	from   int16  // the versions, where it is not all of them
	to     int16
	edit   func(kmsg.Request)
}

// judgedAPIs says of every API which ACLs a client needs for it, about the name that it asks for,
// and what it is told without them. TestEveryAPIIsJudged fails where one is missing here.
//
// Genuine Kafka is held to the same list by TestKafkaJudgesAlike.
var judgedAPIs = []judgedAPI{
	{key: 0, needs: "write topic", denied: noTopic, byID: 13, edit: func(r kmsg.Request) {
		p := r.(*kmsg.ProduceRequest)
		p.Acks, p.TimeoutMillis, p.Topics[0].Partitions[0].Records = 1, 1000, batchOf(nil, "x")
	}},
	{key: 1, needs: "read topic", denied: noTopic, byID: 13, edit: func(r kmsg.Request) { r.(*kmsg.FetchRequest).ForgottenTopics = nil }},
	{key: 2, needs: "describe topic", denied: noTopic},
	{key: 3, needs: "describe topic", denied: noTopic},
	{key: 3, needs: "describe topic", edit: func(r kmsg.Request) { r.(*kmsg.MetadataRequest).Topics = nil }},
	{key: 8, needs: "read group, read topic", byID: 10, denied: noGroup},
	{key: 9, needs: "describe group, describe topic", byID: 10, denied: noGroup},
	{key: 9, from: 2, needs: "describe group", denied: noGroup, edit: func(r kmsg.Request) {
		req := r.(*kmsg.OffsetFetchRequest)
		req.Topics, req.Groups[0].Topics = nil, nil
	}},
	{key: 10, needs: "describe group", denied: noGroup},
	{key: 10, from: 1, needs: "describe transactional_id", denied: noTransaction, edit: func(r kmsg.Request) { r.(*kmsg.FindCoordinatorRequest).CoordinatorType = transactionCoordinator }},
	{key: 11, needs: "read group", denied: noGroup},
	{key: 12, needs: "read group", denied: noGroup},
	{key: 13, needs: "read group", denied: noGroup},
	{key: 14, needs: "read group", denied: noGroup, edit: func(r kmsg.Request) {
		r.(*kmsg.SyncGroupRequest).ProtocolType, r.(*kmsg.SyncGroupRequest).Protocol = new(string), new(string)
	}},
	{key: 15, needs: "describe group", denied: noGroup},
	{key: 16, needs: "describe group", edit: noFilter},
	{key: 16, needs: "describe cluster", edit: noFilter},
	{key: 17}, {key: 18}, {key: 36},
	{key: 19, to: 4, needs: "create topic", denied: noTopic, edit: tryOnly},
	{key: 19, from: 5, needs: "create topic, describe_configs topic", denied: noTopic, edit: tryOnly},
	{key: 19, to: 4, needs: "create cluster", denied: noTopic, edit: tryOnly},
	{key: 20, needs: "delete topic", denied: noTopic},
	{key: 20, needs: "delete cluster", denied: noTopic},
	{key: 21, needs: "delete topic", denied: noTopic},
	{key: 22, needs: "idempotent_write cluster", denied: noCluster},
	{key: 22, needs: "write topic", denied: noCluster},
	{key: 22, needs: "write transactional_id", denied: noTransaction, edit: func(r kmsg.Request) {
		r.(*kmsg.InitProducerIDRequest).TransactionalID, r.(*kmsg.InitProducerIDRequest).TransactionTimeoutMillis = kmsg.StringPtr("orders"), 60_000
	}},
	{key: 23, needs: "describe topic", denied: noTopic},
	{key: 24, needs: "write transactional_id, write topic", denied: noTransaction},
	{key: 25, needs: "write transactional_id, read group", denied: noTransaction},
	{key: 26, needs: "write transactional_id", denied: noTransaction},
	{key: 27, needs: "alter cluster", denied: noCluster},
	{key: 27, needs: "cluster_action cluster", denied: noCluster},
	{key: 28, needs: "write transactional_id, read group, read topic", denied: noTransaction},
	{key: 29, needs: "describe cluster", denied: noCluster, edit: anyACL},
	{key: 30, needs: "alter cluster", denied: noCluster, edit: anyACL},
	{key: 31, needs: "alter cluster", denied: noCluster, edit: anyACL},
	{key: 32, needs: "describe_configs topic", denied: noTopic, edit: configsOf(controller.TopicResource)},
	{key: 32, needs: "describe_configs group", denied: noGroup, edit: configsOf(controller.GroupResource)},
	{key: 32, needs: "describe_configs cluster", denied: noCluster, edit: configsOf(controller.BrokerResource)},
	{key: 33, needs: "alter_configs topic", denied: noTopic, edit: configsOf(controller.TopicResource)},
	{key: 33, needs: "alter_configs cluster", denied: noCluster, edit: configsOf(controller.BrokerResource)},
	{key: 34, needs: "alter cluster", denied: noCluster},
	{key: 35, to: 2, needs: "describe cluster", edit: func(r kmsg.Request) { r.(*kmsg.DescribeLogDirsRequest).Topics = nil }},
	{key: 35, from: 3, needs: "describe cluster", denied: noCluster},
	{key: 37, needs: "alter topic", denied: noTopic},
	// Where there are tokens, TestDelegationTokens in engine/node looks at the rights.
	{key: 38, denied: noTokens, edit: func(r kmsg.Request) {
		r.(*kmsg.CreateDelegationTokenRequest).OwnerPrincipalName, r.(*kmsg.CreateDelegationTokenRequest).Renewers = nil, nil
	}},
	{key: 39, denied: noTokens}, {key: 40, denied: noTokens}, {key: 41, denied: noTokens},
	{key: 47, needs: "delete group, read topic", denied: noGroup},
	{key: 42, needs: "delete group", denied: noGroup}, // it is gone then
	{key: 43, needs: "alter cluster", denied: noCluster},
	{key: 44, needs: "alter_configs topic", denied: noTopic, edit: configsOf(controller.TopicResource)},
	{key: 44, needs: "alter_configs group", denied: noGroup, edit: configsOf(controller.GroupResource)},
	{key: 45, needs: "alter cluster", denied: noCluster},
	{key: 46, needs: "describe cluster", denied: noCluster},
	{key: 48, needs: "describe_configs cluster", denied: noCluster},
	{key: 49, needs: "alter_configs cluster", denied: noCluster},
	{key: 50, needs: "describe cluster", denied: noCluster},
	{key: 51, needs: "alter cluster", denied: noCluster},
	{key: 55, needs: "describe cluster", denied: noCluster},
	{key: 57, needs: "alter cluster", denied: noCluster},
	{key: 60},
	{key: 61, needs: "read topic", denied: noTopic},
	{key: 65, needs: "describe transactional_id", denied: noTransaction},
	{key: 66, needs: "describe transactional_id", edit: func(r kmsg.Request) { r.(*kmsg.ListTransactionsRequest).StateFilters = nil }},
	{key: 69, needs: "describe group", denied: noGroup}, // before 68 gives it a member, whose topics count too
	{key: 68, needs: "read group, describe topic", denied: noGroup, edit: func(r kmsg.Request) {
		q := r.(*kmsg.ConsumerGroupHeartbeatRequest)
		q.MemberID, q.SubscribedTopicNames, q.Topics, q.RebalanceTimeoutMillis = "m", []string{q.Group}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}, 1000
	}},
	{key: 74, needs: "describe_configs cluster", denied: noCluster},
	{key: 75, needs: "describe topic", denied: noTopic},
	{key: 75, needs: "describe topic", edit: func(r kmsg.Request) { r.(*kmsg.DescribeTopicPartitionsRequest).Topics = nil }},
}

func noFilter(r kmsg.Request) {
	r.(*kmsg.ListGroupsRequest).StatesFilter, r.(*kmsg.ListGroupsRequest).TypesFilter = nil, nil
}

// anyACL has a request about ACLs be about one that does nothing, or about those that there are of
// its name.
func anyACL(r kmsg.Request) {
	switch r := r.(type) {
	case *kmsg.DescribeACLsRequest:
		r.ResourceType, r.ResourcePatternType, r.Operation, r.PermissionType = 1, 1, 1, 1
	case *kmsg.CreateACLsRequest:
		c := &r.Creations[0]
		c.ResourceType, c.ResourcePatternType, c.Operation, c.PermissionType, c.Principal, c.Host = 2, 3, 3, 3, "User:nobody", "*"
	case *kmsg.DeleteACLsRequest:
		f := &r.Filters[0]
		f.ResourceType, f.ResourcePatternType, f.Operation, f.PermissionType = 2, 3, 3, 3
	}
}

// tryOnly has a topic be made that could be, and does not make it.
func tryOnly(r kmsg.Request) {
	req := r.(*kmsg.CreateTopicsRequest)
	t := &req.Topics[0]
	req.ValidateOnly, t.NumPartitions, t.ReplicationFactor, t.ReplicaAssignment, t.Configs = true, 1, 1, nil, nil
}

func configsOf(t controller.ResourceType) func(kmsg.Request) {
	value := "1"
	return func(r kmsg.Request) {
		switch r := r.(type) {
		case *kmsg.DescribeConfigsRequest:
			r.Resources[0].ResourceType = kmsg.ConfigResourceType(t)
		case *kmsg.AlterConfigsRequest:
			r.Resources[0].ResourceType, r.Resources[0].Configs[0].Value = kmsg.ConfigResourceType(t), &value
			if t == controller.BrokerResource {
				r.Resources[0].ResourceName = "" // all brokers
			}
		case *kmsg.IncrementalAlterConfigsRequest:
			r.Resources[0].ResourceType, r.Resources[0].Configs[0].Value = kmsg.ConfigResourceType(t), &value
			if t == controller.BrokerResource {
				r.Resources[0].ResourceName = "" // all brokers
			}
		}
	}
}

// about has a request ask for one thing, which has that name, wherever it can ask for something.
func about(v reflect.Value, name string, id [16]byte) {
	for i := range v.NumField() {
		f, field := v.Field(i), v.Type().Field(i).Name
		named := slices.Contains([]string{"Topic", "Group", "ResourceName", "Name", "CoordinatorKey", "Feature"}, field)
		switch f.Kind() {
		case reflect.String:
			if named || field == "TransactionalID" {
				f.SetString(name)
			}
		case reflect.Pointer:
			if named && f.Type().Elem().Kind() == reflect.String {
				f.Set(reflect.ValueOf(&name))
			}
		case reflect.Array:
			if field == "TopicID" {
				f.Set(reflect.ValueOf(id))
			}
		case reflect.Slice:
			switch f.Type().Elem().Kind() {
			case reflect.Struct:
				one := reflect.New(f.Type().Elem())
				one.MethodByName("Default").Call(nil)
				about(one.Elem(), name, id)
				f.Set(reflect.Append(f, one.Elem()))
			case reflect.String:
				f.Set(reflect.Append(f, reflect.ValueOf(name)))
			case reflect.Int32:
				f.Set(reflect.Append(f, reflect.ValueOf(int32(0))))
			}
		}
	}
}

// codesIn are all errors in a response.
func codesIn(v reflect.Value) (codes []int16) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			codes = codesIn(v.Elem())
		}
	case reflect.Slice:
		for i := range v.Len() {
			codes = append(codes, codesIn(v.Index(i))...)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Field(i); strings.HasSuffix(v.Type().Field(i).Name, "ErrorCode") && f.Int() != 0 {
				codes = append(codes, int16(f.Int()))
			} else if v.Type().Field(i).IsExported() {
				codes = append(codes, codesIn(f)...)
			}
		}
	}
	return codes
}

// obliging is a controller that does nothing and finds it done.
type obliging struct{ Controller }

func (obliging) CreateTopics(q controller.CreateTopics, done func([]controller.CreatedTopic)) {
	var list []controller.CreatedTopic
	for _, t := range q.Topics {
		list = append(list, controller.CreatedTopic{Name: t.Name})
	}
	done(list)
}

func (obliging) DeleteTopics(q controller.DeleteTopics, done func([]controller.DeletedTopic)) {
	var list []controller.DeletedTopic
	for _, t := range q.Topics {
		list = append(list, controller.DeletedTopic{Name: t.Name, ID: t.ID})
	}
	done(list)
}
func (obliging) CreatePartitions(_ controller.CreatePartitions, done func([]controller.TopicResult)) {
	done(nil)
}
func (obliging) AlterConfigs(_ controller.AlterConfigs, done func([]controller.ResourceResult)) {
	done(nil)
}
func (obliging) ElectLeaders(_ controller.ElectLeaders, done func([]controller.PartitionResult, *controller.Error)) {
	done(nil, nil)
}
func (obliging) AlterReassignments(_ controller.AlterReassignments, done func([]controller.PartitionResult)) {
	done(nil)
}
func (obliging) CreateACLs(_ []acl.Binding, done func([]controller.ACLResult))  { done(nil) }
func (obliging) DeleteACLs(_ []acl.Filter, done func([]controller.DeletedACLs)) { done(nil) }

// aclRig is a server with an authorizer, the user anna, the admin root, and the topic and group
// orders.
type aclRig struct {
	*groupRig
	id catalog.UUID
}

func newACLRig(t *testing.T, options ...rigOption) *aclRig {
	users := auth.New(new(auth.Memory))
	for name, role := range map[string]auth.Role{"anna": auth.NoRole, "root": auth.Admin} {
		if err := users.Create(t.Context(), name, password, role, false); err != nil {
			t.Fatal(err)
		}
	}
	g := &aclRig{groupRig: newGroupRig(t, append(options, func(c *rigConfig) {
		c.deps.Users, c.deps.Controller, c.deps.ACLs = users, obliging{}, obliging{}
		c.config.Authorizer = &acl.Config{SuperUsers: []string{"User:boss"}} // who is yet to be made
		c.config.Listeners = []ListenerConfig{{Name: "SASL_PLAINTEXT", Address: "127.0.0.1:0", Login: auth.Mechanisms}}
	})...)}
	g.lead()
	g.id = g.topic("orders", 1)
	root := g.as("root")
	req := kmsg.NewPtrOffsetCommitRequest()
	about(reflect.ValueOf(req).Elem(), "orders", g.id)
	req.Generation, req.MemberID = -1, ""
	if codes := codesIn(reflect.ValueOf(query(root, 9, req, kmsg.NewPtrOffsetCommitResponse()))); codes != nil {
		t.Fatalf("root is told %v", codes)
	}
	if resp := query(root, 5, transactionalID("orders"), kmsg.NewPtrInitProducerIDResponse()); resp.ErrorCode != 0 {
		t.Fatalf("%+v", resp)
	}
	return g
}

// transactionalID asks for a producer id, by which a transactional id comes to be known.
func transactionalID(name string) *kmsg.InitProducerIDRequest {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &name, 60_000
	return req
}

// as is a connection of a user who has logged in.
func (g *aclRig) as(user string) *client {
	s := speak(g.t.(*testing.T), g.rig)
	if code, err := s.handshake(1, auth.Plain); code != 0 || err != nil {
		g.t.Fatal(code, err)
	}
	if resp, err := s.authenticate("\x00" + user + "\x00" + password); err != nil || resp.ErrorCode != 0 {
		g.t.Fatalf("%+v %v", resp, err)
	}
	return &client{t: g.t, conn: s.Conn}
}

// only has anna be allowed that, and nothing else.
func (g *aclRig) only(needs []string, name string) {
	g.t.Helper()
	var changes []catalog.Change
	all := acl.Filter{Type: acl.AnyType, Pattern: acl.AnyPattern, Operation: acl.AnyOperation, Permission: acl.AnyPermission}
	for b := range g.catalog.Current().ACLs.Matching(all) {
		changes = append(changes, catalog.Change{Kind: catalog.Deleted, Path: catalog.ACLPath(b)})
	}
	for _, need := range needs {
		changes = append(changes, catalog.Change{Path: catalog.ACLPath(rightOf(g.t, need, name))})
	}
	g.apply(catalog.Batch{Changes: changes})
}

// rightOf is the ACL that gives anna a right, such as "read topic", to what has that name.
func rightOf(t testing.TB, need, name string) acl.Binding {
	t.Helper()
	f := strings.Fields(strings.ToUpper(need))
	if f[1] == "CLUSTER" {
		name = acl.ClusterName
	}
	b, err := acl.ParseKey(fmt.Sprintf("%s,LITERAL,%s,User:anna,%%2A,%s,ALLOW", f[1], name, f[0]))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// activeAuthorizer is a server whose answers are tried: cairn's own, or one of genuine Kafka.
type activeAuthorizer struct {
	anna *client // who has logged in
	only func(needs []string, name string)
	id   catalog.UUID // of the topic orders
	// serves gives the versions of an API that are tried.
	serves func(a *api) (from, to int16)
	// whole says that all of a response is compared, and not its errors alone.
	whole bool
}

// try has anna do what an entry of judgedAPIs is about, at each version: without rights, with one
// too few, and with just those that are needed.
func (j *activeAuthorizer) try(t *testing.T, a *api, e *judgedAPI) {
	from, to := j.serves(a)
	if e.to != 0 {
		to = min(to, e.to)
	}
	needs := strings.Split(e.needs, ", ")
	for version := max(from, e.from); version <= to; version++ {
		j.only(nil, "")
		there, codes := j.respond(t, a, e, version, "orders")
		if e.denied != 0 && (len(codes) == 0 || slices.ContainsFunc(codes, func(c int16) bool { return c != e.denied })) ||
			e.denied == 0 && bytes.Contains(there, []byte("orders")) {
			t.Errorf("%s version %d without rights: %v, want %d", a.name, version, codes, e.denied)
		}
		missing, _ := j.respond(t, a, e, version, "nobody")
		if j.whole && !bytes.Equal(there, bytes.ReplaceAll(missing, []byte("nobody"), []byte("orders"))) {
			t.Errorf("%s version %d tells what is there:\n%q\n%q", a.name, version, there, missing)
		}
		if e.needs == "" {
			continue
		}
		for i := range needs {
			j.only(slices.Delete(slices.Clone(needs), i, i+1), "orders")
			if _, codes := j.respond(t, a, e, version, "orders"); e.denied != 0 && !slices.ContainsFunc(codes, isDenial) {
				t.Errorf("%s version %d does not need %s: %v", a.name, version, needs[i], codes)
			}
		}
		j.only(needs, "orders")
		if body, codes := j.respond(t, a, e, version, "orders"); slices.ContainsFunc(codes, isDenial) || e.denied == 0 && !bytes.Contains(body, []byte("orders")) {
			t.Errorf("%s version %d with all rights: %v", a.name, version, codes)
		}
	}
}

func isDenial(code int16) bool {
	return code == noTopic || code == noGroup || code == noCluster || code == noTransaction
}

// request asks for what has that name.
func (j *activeAuthorizer) request(a *api, e *judgedAPI, version int16, name string) kmsg.Request {
	req, id := a.new(), [16]byte{}
	if d, ok := req.(interface{ Default() }); ok {
		d.Default()
	}
	if e.byID > 0 && version >= e.byID {
		id = j.id
	}
	about(reflect.ValueOf(req).Elem(), name, id)
	if e.edit != nil {
		e.edit(req)
	}
	return req
}

// respond gives the response to anna, and the errors in it.
func (j *activeAuthorizer) respond(t *testing.T, a *api, e *judgedAPI, version int16, name string) ([]byte, []int16) {
	j.anna.send(version, j.request(a, e, version, name))
	_, body, err := j.anna.readFrame()
	if err != nil {
		t.Fatalf("%s version %d: %v", a.name, version, err)
	}
	resp := a.new().ResponseKind()
	resp.SetVersion(version)
	if resp.IsFlexible() {
		body = body[1:]
	}
	if err := resp.ReadFrom(bytes.Clone(body)); err != nil {
		t.Fatalf("%s version %d: %v", a.name, version, err)
	}
	return body, codesIn(reflect.ValueOf(resp))
}

// operations are what anna is told that she may do with the topic, the group and the cluster.
func (j *activeAuthorizer) operations(t *testing.T) [3]int32 {
	t.Helper()
	name := "orders"
	m := kmsg.NewPtrMetadataRequest()
	m.Topics, m.IncludeTopicAuthorizedOperations, m.IncludeClusterAuthorizedOperations = []kmsg.MetadataRequestTopic{{Topic: &name}}, true, true
	topic := query(j.anna, 8, m, kmsg.NewPtrMetadataResponse())
	groups := query(j.anna, 5, &kmsg.DescribeGroupsRequest{Groups: []string{name}, IncludeAuthorizedOperations: true}, kmsg.NewPtrDescribeGroupsResponse())
	cluster := query(j.anna, 0, &kmsg.DescribeClusterRequest{IncludeClusterAuthorizedOperations: true}, kmsg.NewPtrDescribeClusterResponse())
	if topic.AuthorizedOperations != cluster.ClusterAuthorizedOperations {
		t.Errorf("operations on the cluster: Metadata tells %b, DescribeCluster %b", topic.AuthorizedOperations, cluster.ClusterAuthorizedOperations)
	}
	return [3]int32{topic.Topics[0].AuthorizedOperations, groups.Groups[0].AuthorizedOperations, cluster.ClusterAuthorizedOperations}
}

// reportOperations compares what clients are told of their rights (KIP-430).
func (j *activeAuthorizer) reportOperations(t *testing.T) {
	const none = notRequested
	for _, c := range []struct {
		needs                 []string
		topic, group, cluster int32
	}{
		{nil, none, none, 0},
		{[]string{"read topic", "read group"}, 1<<acl.Read | 1<<acl.Describe, 1<<acl.Read | 1<<acl.Describe, 0},
		{[]string{"all topic", "all group", "all cluster"}, topicOperations, groupOperations | settingsOperations, clusterOperations},
		{[]string{"alter_configs topic", "alter cluster"}, none, none, 1<<acl.Alter | 1<<acl.Describe},
	} {
		j.only(c.needs, "orders")
		if got := j.operations(t); got != [3]int32{c.topic, c.group, c.cluster} {
			t.Errorf("%v: told %b, want %b", c.needs, got, [3]int32{c.topic, c.group, c.cluster})
		}
	}
}

// Every API is tried at every version: before a login, by a user without rights, and by one who has
// just those that are needed. Whoever has none cannot tell whether a topic or group is there.
func TestEveryAPIIsJudged(t *testing.T) {
	g := newACLRig(t)
	j := activeAuthorizer{anna: g.as("anna"), only: g.only, id: g.id, serves: func(a *api) (int16, int16) { return a.min, a.max }, whole: true}
	j.reportOperations(t)
	reported := map[int16]bool{}
	for _, e := range judgedAPIs {
		a := g.table.find(e.key)
		if a == nil {
			t.Fatalf("API %d is not served", e.key)
		}
		reported[e.key] = true
		if e.key == keySASLHandshake || e.key == keySASLAuthenticate || e.key == wire.KeyApiVersions {
			continue
		}
		if unauthenticated := speak(t, g.rig); unauthenticated.logRejected(j.request(a, &e, a.max, "orders"), a.new().ResponseKind()) == nil {
			t.Errorf("%s is answered before a login", a.name)
		}
		j.try(t, a, &e)
	}
	for _, a := range g.table {
		if !reported[a.key] {
			t.Errorf("nobody has said who may use %s: add it to judgedAPIs, and have its handler ask", a.name)
		}
	}
}

// An admin may do everything, from the moment on at which it is one; others are told of in the log,
// which they cannot fill.
func TestAdminsAreNotJudged(t *testing.T) {
	var log lines
	g := newACLRig(t, withLog(&log))
	anna := g.as("anna")
	commit := func() int16 {
		req := kmsg.NewPtrHeartbeatRequest()
		req.Group = "orders"
		return query(anna, 4, req, kmsg.NewPtrHeartbeatResponse()).ErrorCode
	}
	for range 1000 {
		if code := commit(); code != noGroup {
			t.Fatalf("without a right: %d", code)
		}
	}
	if text := log.String(); strings.Count(text, "Kafka client denied") > 5 || !strings.Contains(text, "principal=User:anna") || g.principals.denied.Get() != 1000 {
		t.Errorf("%d are counted, and the log says %s", g.principals.denied.Get(), text)
	}
	role := func(r auth.Role) {
		if err := g.deps.Users.Alter(t.Context(), "anna", func(u auth.User) (auth.User, error) { return u.WithRole(r), nil }); err != nil {
			t.Fatal(err)
		}
		g.deps.Users.Changed()
	}
	role(auth.Admin)
	g.wait("anna to be an admin", func() bool { return commit() != noGroup })
	role(auth.NoRole)
	g.wait("anna to be none", func() bool { return commit() == noGroup })
}

// BenchmarkProduceJudged is BenchmarkProduce by a client that one of 10,000 ACLs lets in.
func BenchmarkProduceJudged(b *testing.B) {
	r := newRig(b, func(c *rigConfig) { c.config.Authorizer, c.deps.ACLs = &acl.Config{}, obliging{} })
	var changes []catalog.Change
	for i := range 10_000 {
		one := acl.Binding{Type: acl.Topic, Pattern: acl.Literal, Name: "t", Principal: fmt.Sprint("User:", i), Host: "*", Operation: acl.Write, Permission: acl.Allow}
		if i == 0 {
			one.Principal = acl.Anonymous
		}
		changes = append(changes, catalog.Change{Path: catalog.ACLPath(one)})
	}
	r.apply(catalog.Batch{Changes: changes})
	benchmarkProduce(b, r)
}

// Whoever has not logged in is User:ANONYMOUS, and other nodes and the node's own socket may do
// everything.
func TestWhoIsNotJudged(t *testing.T) {
	r := newRig(t, func(c *rigConfig) { c.config.Authorizer, c.deps.ACLs = &acl.Config{}, obliging{} })
	r.topic("orders", 1)
	fetch := func(c *client) int16 {
		return query(c, 12, fetchRequest("orders", 0, 0), kmsg.NewPtrFetchResponse()).Topics[0].Partitions[0].ErrorCode
	}
	anybody := r.dial()
	if code := fetch(anybody); code != noTopic {
		t.Errorf("a client without a right: %d", code)
	}
	for name, serve := range map[string]func(net.Conn){"a box": func(c net.Conn) { r.ServeNode(c, 7) }, "a local client": r.ServeLocal} {
		here, there := net.Pipe()
		go serve(there)
		_ = here.SetDeadline(time.Now().Add(10 * time.Second))
		if code := fetch(&client{t: t, conn: here}); code == noTopic {
			t.Errorf("%s: %d", name, code)
		}
		_ = here.Close()
	}
	b := acl.Binding{Type: acl.Topic, Pattern: acl.Prefixed, Name: "o", Principal: acl.Anonymous, Host: "127.0.0.1", Operation: acl.Read, Permission: acl.Allow}
	r.apply(catalog.Batch{Changes: []catalog.Change{{Path: catalog.ACLPath(b)}}})
	if code := fetch(anybody); code != codeNone {
		t.Errorf("a client with a right: %d", code)
	}
}
