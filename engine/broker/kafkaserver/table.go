package kafkaserver

import (
	"fmt"
	"slices"
	"sort"

	"cairn/engine/kafka/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// api is one entry of the table of supported APIs. The entries are in the table_*.go files.
type api struct {
	key  int16
	name string // Kafka's name for the API, also used as the metric label
	// min and max are the supported versions. Any other version closes the connection, as in Kafka.
	min, max int16
	// new returns an empty request to decode into. Each entry has its own constructor, because
	// kmsg.RequestForKey would link every message of the protocol into the binary (2.5 MB).
	new func() kmsg.Request
	// handle handles the request. It runs on the connection's reader goroutine, and must not block
	// waiting for other clients.
	handle func(*Server, *request)
	// bulky marks APIs that respond promptly, with a response that can be as large as the node's
	// state (all topics, groups or settings). Only a few such requests are handled at a time, so
	// that clients that never read cannot pin many large responses in memory. APIs whose requests
	// may wait for long (Fetch, JoinGroup, …) must not set bulky, because they would block the
	// others.
	bulky bool
	// pipelined marks APIs for which consecutive requests on one connection may be in flight
	// together.
	pipelined bool
	// records is true for the API whose requests carry record batches (Produce). Its requests may
	// be up to limits.Kafka.FrameBytesMax long; other APIs have a lower limit.
	records bool
	// borrows is true if the API's strings are decoded without copying. Like byte slices, they then
	// point into the frame, and must be cloned if they are needed after responding.
	borrows bool

	// staged enables metrics that break the API's latency down by stage, such as local and remote
	// time.
	staged bool
	// waits is true for APIs whose requests may wait by design, such as Fetch. That wait does not
	// count towards the slow request threshold.
	waits bool

	schema  *wire.Schema // filled in by newTable
	metrics apiMetrics   // filled in by the server
}

// serves reports whether a request of that version is handled.
func (a *api) serves(version int16) bool { return a.min <= version && version <= a.max }

// apiTable lists the supported APIs, sorted by key.
type apiTable []api

// newTable builds the API table from the data, group, transaction and admin tables, and any more.
func newTable(more ...api) apiTable {
	t := slices.Concat(apisData(), apisGroups(), apisTransactions(), apisAdmin(), more)
	for i := range t {
		t[i].schema = wire.SchemaOf(t[i].key)
	}
	// Use sort.Slice, because slices.SortFunc generates about 20 KB of code for a struct this
	// large.
	sort.Slice(t, func(i, j int) bool { return t[i].key < t[j].key })
	return t
}

// find returns the entry for an API key, or nil.
func (t apiTable) find(key int16) *api {
	i, ok := slices.BinarySearchFunc(t, key, func(a api, key int16) int { return int(a.key) - int(key) })
	if !ok {
		return nil
	}
	return &t[i]
}

// check reports inconsistencies in the table: a duplicate key, or versions that the request
// validator (wire.Prescan) or the decoder (kmsg) does not support.
func (t apiTable) check() error {
	for i := range t {
		a := &t[i]
		if i > 0 && t[i-1].key == a.key {
			return fmt.Errorf("API table: duplicate key %d (%s)", a.key, a.name)
		}
		if a.min > a.max || a.min < 0 {
			return fmt.Errorf("API table: %s has an invalid version range: %d to %d", a.name, a.min, a.max)
		}
		req := a.new()
		if req.Key() != a.key || req.MaxVersion() < a.max {
			return fmt.Errorf("API table: %s: the constructor does not match, it returns key %d with versions up to %d", a.name, req.Key(), req.MaxVersion())
		}
		if a.schema == nil || a.schema.MaxVersion < a.max {
			return fmt.Errorf("API table: %s: no schema for version %d", a.name, a.max)
		}
	}
	return nil
}
