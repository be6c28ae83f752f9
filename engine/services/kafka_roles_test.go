package services_test

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The usual outcomes. With ACLs enforced, a viewer has no rights in Kafka beyond its ACLs.
var (
	anyUser  = statuses{401, 200, 200, 200} // a list that the broker filters
	reading  = statuses{401, 403, 403, 200}
	changing = statuses{401, 403, 403, 204}
)

// kafkaRows are the rows of TestEachRoleOnEachRoute for the Kafka routes.
var kafkaRows = []row{
	{ID: "createTopic", Path: "/topics", Body: `{"name":"roles-new"}`, Want: statuses{401, 403, 403, 201}},
	{ID: "listTopics", Path: "/topics", Want: anyUser},
	{ID: "describeTopic", Path: "/topics/roles", Want: reading, Prepare: prepareTopic},
	{ID: "getTopicSettings", Path: "/topics/roles/settings", Want: reading, Prepare: prepareTopic},
	{ID: "changeTopicSettings", Path: "/topics/roles/settings", Body: `{"set":{"retention.ms":"-1"}}`, Want: changing, Prepare: prepareTopic},
	{ID: "addPartitions", Path: "/topics/roles/partitions", Body: `{"partition_count":2}`, Want: changing, Prepare: prepareTopic},
	{ID: "setReplicationFactor", Path: "/topics/roles/replication-factor", Body: `{"replication_factor":1}`, Want: reading, Prepare: prepareTopic},
	{ID: "listLeaderlessPartitions", Path: "/leaderless-partitions", Want: anyUser},
	{ID: "recoverPartitions", Path: "/leaderless-partitions/recovery", Body: `{"accept_loss":true,"topics":["roles"]}`, Want: reading, Prepare: prepareTopic},
	{ID: "trimTopic", Path: "/topics/roles/trim", Body: `{"all":true}`, Want: reading, Prepare: prepareTopic},
	{ID: "previewLoss", Path: "/loss-previews", Body: `{"topic":"roles","set":{"retention.ms":"1d"}}`, Want: reading, Prepare: prepareTopic},
	{ID: "deleteTopic", Path: "/topics/roles", Want: changing, Prepare: prepareTopic},

	{ID: "produceValue", Path: "/topics/roles/value", Body: `{"t":1}`, Want: reading, Prepare: prepareTopic},
	{ID: "produceRecords", Path: "/topics/roles/records", Body: `{"records":[{"value":{"text":"1"}}]}`, Want: reading, Prepare: prepareTopic},
	{ID: "readRecords", Path: "/topics/roles/records", Want: reading, Prepare: prepareTopic},
	{ID: "getKey", Path: "/topics/roles-keys/key?key=k", Want: reading, Prepare: prepareKeys},
	{ID: "getKeyHistory", Path: "/topics/roles-keys/key/history?key=k", Want: reading, Prepare: prepareKeys},
	{ID: "readSeries", Path: "/topics/roles/series", Want: reading, Prepare: prepareTopic},
	{ID: "getSummary", Path: "/topics/roles/summary?key=none", Want: reading, Prepare: prepareTopic},
	{ID: "streamSummary", Path: "/topics/roles/summary/stream?key=none", Want: reading, Prepare: prepareTopic},
	{ID: "tailRecords", Path: "/topics/roles/tail", Want: reading, Prepare: prepareTopic},
	{ID: "readLogs", Path: "/topics/roles/logs", Want: reading, Prepare: prepareTopic},
	{ID: "streamLogs", Path: "/topics/roles/logs/pages", Want: reading, Prepare: prepareTopic},
	{ID: "tailLogs", Path: "/topics/roles/logs/tail", Want: reading, Prepare: prepareTopic},
	{ID: "exportRecords", Path: "/topics/roles/export", Want: reading, Prepare: prepareTopic},

	{ID: "resetOffsets", Path: "/groups/roles/reset", Body: `{"to":"latest"}`, Want: reading, Prepare: prepareGroup},
	{ID: "listGroups", Path: "/groups", Want: anyUser, Prepare: prepareGroup},
	{ID: "describeGroup", Path: "/groups/roles", Want: reading, Prepare: prepareGroup},
	{ID: "getLagHistory", Path: "/groups/roles/lag", Want: reading, Prepare: prepareGroup},
	{ID: "acknowledgeGroup", Path: "/groups/roles/acknowledge", Want: statuses{401, 403, 403, 404}, Prepare: prepareGroup},
	{ID: "getGroupSettings", Path: "/groups/roles/settings", Want: reading},
	{ID: "changeGroupSettings", Path: "/groups/roles/settings", Body: `{"unset":["share.auto.offset.reset"]}`, Want: changing},
	{ID: "deleteOffsets", Path: "/groups/roles/offsets/roles", Want: changing, Prepare: prepareGroup},
	{ID: "deleteGroup", Path: "/groups/roles", Want: changing, Prepare: prepareGroup},

	{ID: "describeTransaction", Path: "/transactions/roles", Want: reading, Prepare: prepareTransaction},
	{ID: "listTransactions", Path: "/transactions", Want: anyUser, Prepare: prepareTransaction},
	{ID: "abortTransaction", Path: "/transactions/roles/abort", Want: changing, Prepare: prepareTransaction},
	{ID: "listTopicTransactions", Path: "/topics/roles/transactions", Want: reading, Prepare: prepareTopic},
	{ID: "abortHangingTransaction", Path: "/topics/roles/transactions/abort", Body: `{"partition":0,"start_offset":99}`, Want: statuses{401, 403, 403, 409}, Prepare: prepareTopic},

	{ID: "getBrokerSettings", Path: "/settings", Want: reading},
	{ID: "changeBrokerSettings", Path: "/settings", Body: `{"set":{"log.retention.ms":"-1"}}`, Want: changing},
	{ID: "listACLs", Path: "/acls", Want: reading},
	{ID: "createACLs", Path: "/acls", Body: carolsACL, Want: changing},
	{ID: "deleteACL", Path: "/acls?principal=carol&operation=alter&resource_type=cluster", Want: changing, Prepare: func(c *cluster) {
		c.owner().do("POST", "/acls", carolsACL).want(204)
	}},
	{ID: "getRights", Path: "/rights?resource_type=topic", Want: anyUser},
	{ID: "listQuotas", Path: "/quotas", Want: reading},
	{ID: "changeQuota", Path: "/quotas", Body: carolsQuota, Want: changing},
	{ID: "deleteQuota", Path: "/quotas?user=carol", Want: changing, Prepare: func(c *cluster) { c.owner().do("PATCH", "/quotas", carolsQuota).want(204) }},
}

const (
	carolsACL   = `{"acls":[{"principal":"carol","operation":"alter","resource_type":"cluster"}]}`
	carolsQuota = `{"user":"carol","set":{"producer_byte_rate":1000}}`
)

func prepareTopic(c *cluster) {
	eventually(c.t, "the topic exists", func() bool {
		c.owner().do("POST", "/topics", `{"name":"roles"}`)
		return c.owner().do("GET", "/topics/roles", nil).Status == 200
	})
}

func prepareGroup(c *cluster) {
	prepareTopic(c)
	c.owner().retry("POST", "/groups/roles/reset", `{"to":"earliest","topics":[{"topic":"roles"}]}`).want(200)
	c.owner().retry("GET", "/groups", nil).want(200)
}

func prepareTransaction(c *cluster) {
	prepareTopic(c)
	c.beginTransaction("roles", "roles", "open")
	c.owner().retry("GET", "/transactions", nil).want(200)
}

// beginTransaction produces a value to partition 0, and leaves the transaction open.
func (c *cluster) beginTransaction(id, topic, value string) *kgo.Client {
	c.t.Helper()
	producer := c.kafka(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err := producer.BeginTransaction(); err != nil {
		c.t.Fatal(err)
	}
	must(producer.ProduceSync(c.t.Context(), &kgo.Record{Topic: topic, Value: []byte(value)}).First())(c.t)
	return producer
}
