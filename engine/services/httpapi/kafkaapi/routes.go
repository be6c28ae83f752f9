// Package kafkaapi serves the Kafka routes of /api/v1: topics, records, groups, transactions, broker
// settings, ACLs and quotas.
//
// Every handler is a Kafka client that runs as the caller. The brokers authorize and throttle it, so
// this package decides nothing about access, and must not read a broker's state in any other way.
// The lag history is served only for what the brokers have just shown to the caller.
// Its state is that history, a pool of producers, and the bounds on concurrent reads and on
// summaries. Its goroutines end with their request.
package kafkaapi

import (
	"net/http"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/service"
	"cairn/engine/services/httpapi/kafkaapi/lag"
	"cairn/engine/services/httpapi/kafkaapi/summary"
	"cairn/platform/clock"
)

// recordsTimeout leaves a read or a write the time to wait for a leader election.
const recordsTimeout = 25 * time.Second

// shared holds what the routes share.
type shared struct {
	clock   clock.Clock
	lag     *lag.Recorder
	readers *records.Readers
	schemas records.SchemaRegistry
	// producers makes the retries of produce requests idempotent.
	producers *records.Producers
	// summaries is the memory for the rows of all running summaries.
	summaries *summary.Memory
	// requestBytesMax is the size of the largest request that a broker accepts.
	requestBytesMax int
	jq              records.JQ // nil until the routes are added, and without transforms
}

// Entry returns the service.
func Entry() service.Entry {
	return service.Entry{Name: "Kafka API", Open: open, Offers: offer.Set{service.SetReplicationFactor(SetReplicationFactor), service.Summarize(summarizeStored)}}
}

func open(cfg service.Config, env *service.Env) (service.Service, error) {
	s := &shared{clock: env.Clock, lag: newLagRecorder(env), schemas: env.Schemas(), readers: records.NewReaders(limits.RecordReadsMax(cfg.Limits.Memory)), requestBytesMax: cfg.Limits.Kafka.FrameBytesMax}
	s.summaries = summary.NewMemory(limits.SummaryBytes(cfg.Limits.Memory))
	s.producers = records.NewProducers(limits.HTTPProducersMax(cfg.Limits.Memory), func() int64 {
		if env.Broker == nil {
			return 0
		}
		return env.Broker.Catalog().ProducerIDFloor()
	})
	if cfg.History && env.Broker != nil {
		s.lag.Start()
	}
	routes := func(t *route.Table) {
		s.jq = offer.Find[records.JQ](env.Offers)
		s.addRoutes(t)
		strayRoutes{env.Scrubber.Strays}.add(t)
		rightsRoute{env.Broker}.add(t)
	}
	return service.Service{Routes: routes, Close: s.lag.Close}, nil
}

func (s *shared) addRoutes(t *route.Table) {
	topicRoutes(t, s)
	recoveryRoutes(t)
	recordRoutes(t, s)
	groupRoutes(t, s)
	transactionRoutes(t)
	clusterRoutes(t)
}

// routesOf returns a function that makes the routes of one tag.
func routesOf(tag string) func(id, method, path, summary, description string) route.Route {
	return route.Route{Tag: tag, Access: route.Kafka}.With
}

func topicRoutes(t *route.Table, s *shared) {
	route := routesOf("Topics")
	handle(t, route("listTopics", "GET", "/topics", "List topics", "Lists the topics that the caller may describe, by name."), listTopics)
	create := route("createTopic", "POST", "/topics", "Create a topic", "")
	create.Status = http.StatusCreated
	handle(t, create, createTopic)
	handle(t, route("describeTopic", "GET", "/topics/{topic}", "Describe a topic's partitions and replicas", ""), describeTopic)
	handle(t, route("deleteTopic", "DELETE", "/topics/{topic}", "Delete a topic and its records", ""), deleteTopic)
	handle(t, route("getTopicSettings", "GET", "/topics/{topic}/settings", "List a topic's settings", ""), topicSettings)
	handle(t, route("changeTopicSettings", "PATCH", "/topics/{topic}/settings", "Change a topic's settings", ""), changeTopicSettings)
	handle(t, route("addPartitions", "POST", "/topics/{topic}/partitions", "Add partitions",
		keysMove+" A Warning header of the response says so."), addPartitions)
	handle(t, route("setReplicationFactor", "PUT", "/topics/{topic}/replication-factor", "Change the replication factor",
		"Returns once the reassignment has started. The topic's description marks the replicas that are still being added or removed."), setReplicationFactor)
	handle(t, route("trimTopic", "POST", "/topics/{topic}/trim", "Delete the oldest records", ""), trimTopic)
	handle(t, route("previewLoss", "POST", "/loss-previews", "Count the records that a deletion or a change of settings would lose", "Changes nothing."), s.previewLoss)
}

func recordRoutes(t *route.Table, s *shared) {
	newRoute := route.Route{Path: "/topics/{topic}", Tag: "Records", Timeout: recordsTimeout, BodyBytesMax: limits.ProduceBodyBytesMax}.With
	value := newRoute("produceValue", "POST", "/value", "Produce the request body as one record",
		"A JSON body is validated, and stored as UTF-8. Any other body is stored byte for byte. Responds once every in-sync replica has the record.")
	value.Consumes = []string{"application/json", "text/plain", "application/octet-stream"}
	batch := newRoute("produceRecords", "POST", "/records", "Produce records",
		"Responds once every in-sync replica has the records. If only some are stored, the error has the code partially_produced, and its details list the others.")
	value.Produces, batch.Produces = true, true
	value.Access, batch.Access = route.Kafka, route.Kafka
	route.Handle(t, value, s.produceValue)
	route.Handle(t, batch, s.produceRecords)
	handle(t, newRoute("readRecords", "GET", "/records", "Read or search records",
		"One request of a search reads for less than a second. Follow the cursor to continue, and stop following it to cancel."), s.readRecords)
	series := newRoute("readSeries", "GET", "/series", "Read a numeric JSON field over time",
		"Reads every selected record, and reduces the values to points for a plot, by the records' timestamps. Disconnect to cancel.")
	series.Timeout = seriesTimeout
	handle(t, series, s.readSeries)
	keyRoutes(t, s)
	logRoutes(t, s)
	summaryRoutes(t, s)
	stream := routesOf("Records")
	route.HandleStream(t, stream("tailRecords", "GET", "/topics/{topic}/tail", "Follow new records", "Streams until the client disconnects."), s.tailRecords)
	route.HandleDownload(t, stream("exportRecords", "GET", "/topics/{topic}/export", "Export records as JSON Lines or CSV",
		"Writes the partitions one after another, up to their end offsets at the time of the request. "+
			"Warning headers count the records that are left out. They are trailers if the file has begun by then."), []string{route.LinesType, csvType}, s.exportRecords)
}

func groupRoutes(t *route.Table, s *shared) {
	route := routesOf("Groups")
	handle(t, route("listGroups", "GET", "/groups", "List consumer groups and share groups with their lag", ""), listGroups)
	handle(t, route("describeGroup", "GET", "/groups/{group}", "Describe a group's members, offsets and lag", ""), describeGroup)
	handle(t, route("getLagHistory", "GET", "/groups/{group}/lag", "Read a group's lag over the last 24 hours",
		"Every node samples all groups, and keeps the samples in memory until it restarts."), s.lagHistory)
	handle(t, route("getGroupSettings", "GET", "/groups/{group}/settings", "List a group's settings", ""), groupSettings)
	handle(t, route("changeGroupSettings", "PATCH", "/groups/{group}/settings", "Change a group's settings", ""), changeGroupSettings)
	handle(t, route("deleteGroup", "DELETE", "/groups/{group}", "Delete a group and its offsets", "The group must have no members."), deleteGroup)
	handle(t, route("resetOffsets", "POST", "/groups/{group}/reset", "Reset a group's offsets, or preview a reset", "The group must have no members, except for a preview."), resetOffsets)
	handle(t, route("acknowledgeGroup", "POST", "/groups/{group}/acknowledge", "Clear the findings about a share group's lost records and dead letters",
		"Needs the right to delete the group, which may have members."), acknowledgeGroup)
	handle(t, route("deleteOffsets", "DELETE", "/groups/{group}/offsets/{topic}", "Delete a group's offsets for a topic", "No member may be subscribed to the topic. A share group must have no members."), deleteOffsets)
}

func transactionRoutes(t *route.Table) {
	route := routesOf("Transactions")
	handle(t, route("listTransactions", "GET", "/transactions", "List transactional IDs", ""), listTransactions)
	handle(t, route("describeTransaction", "GET", "/transactions/{id}", "Describe a transactional ID", ""), describeTransaction)
	handle(t, route("abortTransaction", "POST", "/transactions/{id}/abort", "Abort an open transaction", "Also fences the producer, which has to restart."), abortTransaction)
	handle(t, route("listTopicTransactions", "GET", "/topics/{topic}/transactions", "List a topic's open and hanging transactions", ""), topicTransactions)
	handle(t, route("abortHangingTransaction", "POST", "/topics/{topic}/transactions/abort", "Abort a hanging transaction",
		"A transaction hangs if no coordinator knows it. Any other transaction is refused."), abortHanging)
}

func clusterRoutes(t *route.Table) {
	route := routesOf("Broker settings")
	handle(t, route("getBrokerSettings", "GET", "/settings", "List a node's broker settings", ""), brokerSettings)
	handle(t, route("changeBrokerSettings", "PATCH", "/settings", "Change broker settings of the cluster or of a node", ""), changeBrokerSettings)
	route = routesOf("ACLs and quotas")
	handle(t, route("listACLs", "GET", "/acls", "List Kafka ACLs", ""), listACLs)
	handle(t, route("createACLs", "POST", "/acls", "Create Kafka ACLs", "Creating an ACL that exists has no effect."), createACLs)
	handle(t, route("deleteACL", "DELETE", "/acls", "Delete one Kafka ACL", ""), deleteACL)
	handle(t, route("listQuotas", "GET", "/quotas", "List client quotas", ""), listQuotas)
	handle(t, route("changeQuota", "PATCH", "/quotas", "Set or unset client quotas", ""), changeQuota)
	handle(t, route("deleteQuota", "DELETE", "/quotas", "Delete all quotas of a user, client ID or address", ""), deleteQuota)
}
