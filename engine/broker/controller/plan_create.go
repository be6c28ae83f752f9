package controller

import (
	"maps"
	"slices"
	"strings"

	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// partitionsPerRequestMax is Kafka's limit on the partitions created by one request
// (ReplicationControlManager, MAX_PARTITIONS_PER_BATCH).
const partitionsPerRequestMax = 10_000

// topicNameMax is the longest topic name (org.apache.kafka.common.internals.Topic).
const topicNameMax = 249

// creation is the state of a CreateTopics request.
type creation struct {
	req     CreateTopics
	done    func([]CreatedTopic)
	results []CreatedTopic
	order   []string
	topics  map[string]*topicCreation
	checked bool
}

// topicCreation is one topic of a CreateTopics request. Creating a topic can take several metadata
// transactions. The topic's id is generated only once, so that the request can tell the topic that
// it created earlier from another topic with the same name.
type topicCreation struct {
	req  NewTopic
	id   catalog.UUID
	auto bool // the replication factor was left to the controller
	// found is true once the newly created topic has been seen in the metadata. If the topic is
	// missing later, it was deleted in the meantime and must not be created again.
	found  bool
	result *CreatedTopic
	// immediate skips awaitBrokers. Clients see an automatic creation as UNKNOWN_TOPIC_OR_PARTITION, and
	// franz-go fails its records after a few such responses.
	immediate bool
}

func newCreation(req CreateTopics, done func([]CreatedTopic)) *creation {
	return &creation{req: req, done: done, topics: map[string]*topicCreation{}}
}

func (c *creation) step(w *work, f *facts) outcome {
	if !c.checked {
		c.check()
	}
	if c.req.ValidateOnly {
		w = w.trial()
	}
	for _, name := range c.order {
		t := c.topics[name]
		if t.result != nil && t.result.Err != nil {
			continue
		}
		if w.full() {
			return again
		}
		if result, finished := t.step(w, f, c.req.ValidateOnly); finished {
			t.result = result
		} else {
			return again
		}
	}
	c.results = c.results[:0]
	for _, name := range c.order {
		c.results = append(c.results, *c.topics[name].result)
	}
	return ready
}

// check performs the validation that needs no cluster metadata: duplicate and reserved names, and
// the total number of partitions.
func (c *creation) check() {
	c.checked = true
	var total int64
	for _, t := range c.req.Topics {
		if first, ok := c.topics[t.Name]; ok {
			first.result = &CreatedTopic{Name: t.Name, Err: refuse(kerr.InvalidRequest, "Duplicate topic name.")}
			continue
		}
		c.order = append(c.order, t.Name)
		c.topics[t.Name] = &topicCreation{req: t}
		total += max(int64(t.Partitions), int64(len(t.Assignments)), 1)
	}
	if _, ok := c.topics[catalog.MetadataTopic]; ok {
		c.topics[catalog.MetadataTopic].result = &CreatedTopic{Name: catalog.MetadataTopic,
			Err: refuse(kerr.InvalidRequest, "Creation of internal topic %s is prohibited.", catalog.MetadataTopic)}
	}
	if total > partitionsPerRequestMax {
		for name, t := range c.topics {
			t.result = &CreatedTopic{Name: name, Err: refuse(kerr.PolicyViolation, "Excessively large number of partitions per request.")}
		}
	}
}

func (c *creation) respond() { c.done(c.results) }

func (c *creation) fail(err *Error) {
	if !c.checked {
		c.check()
	}
	results := make([]CreatedTopic, 0, len(c.order))
	for _, name := range c.order {
		r := CreatedTopic{Name: name, Err: err}
		if t := c.topics[name]; t.result != nil && t.result.Err != nil {
			r = *t.result
		}
		results = append(results, r)
	}
	c.done(results)
}

// step plans the creation of one topic. It returns finished=false if it must be called again later,
// because the metadata transaction has reached its size limit or no broker can lead the partitions
// yet.
func (t *topicCreation) step(w *work, f *facts, trial bool) (result *CreatedTopic, finished bool) {
	existing := w.now.Topic(t.req.Name)
	switch made := t.made(existing); {
	case made && !existing.Deleting:
		return t.continueWith(w, f, existing)
	case t.found:
		return &CreatedTopic{Name: t.req.Name, Err: refuse(kerr.UnknownTopicOrPartition, "The topic '%s' was deleted before all its partitions had a leader.", t.req.Name)}, true
	}
	refused := func(err *Error) (*CreatedTopic, bool) { return &CreatedTopic{Name: t.req.Name, Err: err}, true }
	if err := checkName(w.now, t.req.Name); err != nil {
		return refused(err)
	}
	overrides, err := newOverrides(w.now, f, t.req.Name, t.req.Configs)
	if err != nil {
		return refused(err)
	}
	if !t.immediate && f.awaitBrokers(w.now, t.req) {
		return nil, false
	}
	replicas, auto, err := assignNew(w.now, f, t)
	if err != nil {
		return refused(err)
	}
	if f.partitionsMax > 0 && w.now.PartitionCount()+len(replicas) > f.partitionsMax {
		return refused(refuse(kerr.PolicyViolation, "The cluster's limit of %d partitions would be exceeded; it already has %d.", f.partitionsMax, w.now.PartitionCount()))
	}
	setPartitioner(w.now, f, overrides, len(replicas))
	assignment := catalog.TopicAssignment{ID: t.id, Partitions: replicas, AutoReplication: auto, ManuallyAssigned: len(t.req.Assignments) > 0}
	if len(overrides) > 0 || w.now.HasTopicConfig(t.req.Name) {
		w.do(put(w.now.HasTopicConfig(t.req.Name), catalog.TopicConfigPath(t.req.Name), catalog.EncodeConfig(overrides)))
	}
	w.do(create(catalog.TopicPath(t.req.Name), catalog.EncodeTopic(assignment)))
	if trial {
		return t.created(w.now.Topic(t.req.Name)), true
	}
	return t.continueWith(w, f, w.now.Topic(t.req.Name))
}

// awaitBrokers reports whether a new topic must wait for more brokers, and if so, schedules the
// next attempt. When a cluster starts, its brokers register just after the controller's election.
// A topic that is placed before then would get too few replicas, or be refused.
func (f *facts) awaitBrokers(s *catalog.Snapshot, req NewTopic) bool {
	deadline := f.electedAt + electionGrace
	if f.now >= deadline || f.features == nil {
		return false
	}
	members := 0
	for _, n := range f.features() {
		if !f.removed(n.ID) { // a witness counts as removed
			members++
		}
	}
	if s.BrokerCount() >= min(members, max(int(req.ReplicationFactor), settings.AutoReplication(members))) {
		return false
	}
	f.comparing.resumeAt(f.now, deadline)
	return true
}

// made reports whether the given topic was created by this request, in an earlier metadata
// transaction.
func (t *topicCreation) made(existing *catalog.Topic) bool {
	if existing == nil || t.id.IsZero() || existing.ID != t.id {
		return false
	}
	t.found = true
	return true
}

// continueWith plans the initial leader and ISR of each partition of a topic whose znode already
// exists. The boolean result is false until every partition has them.
func (t *topicCreation) continueWith(w *work, f *facts, topic *catalog.Topic) (*CreatedTopic, bool) {
	if !initialStates(w, f, topic.Name) {
		return nil, false
	}
	topic = w.now.Topic(topic.Name)
	for _, p := range topic.Partitions {
		if !p.HasState {
			return nil, false
		}
	}
	return t.created(topic), true
}

func (t *topicCreation) created(topic *catalog.Topic) *CreatedTopic {
	return &CreatedTopic{
		Name: topic.Name, ID: topic.ID, Partitions: int32(len(topic.Partitions)),
		ReplicationFactor: int16(topic.ReplicationFactor()), Overrides: topic.Overrides,
	}
}

// newOverrides validates and returns the settings of a new topic.
func newOverrides(s *catalog.Snapshot, f *facts, name string, configs []ConfigValue) (map[string]string, *Error) {
	var null []string
	overrides := map[string]string{}
	for _, c := range configs {
		if c.Value == nil {
			null = append(null, c.Name)
			continue
		}
		overrides[c.Name] = *c.Value
	}
	if len(null) > 0 {
		return nil, refuse(kerr.InvalidConfig, "Null value not supported for topic configs: %s", strings.Join(null, ","))
	}
	if err := checkSize(overrides); err != nil {
		return nil, err
	}
	return topicOverrides(s, f, name, nil, overrides)
}

// CheckName returns an error if name is invalid, is taken, or collides with another topic. Names
// collide if they differ only in '.' and '_', which metric names cannot distinguish
// (org.apache.kafka.common.internals.Topic), or only in case on a disk that ignores it.
func CheckName(s *catalog.Snapshot, name string) error {
	if err := checkName(s, name); err != nil {
		return err
	}
	return nil
}

func checkName(s *catalog.Snapshot, name string) *Error {
	if reason := invalidName(name); reason != "" {
		return refuse(kerr.InvalidTopicException, "Topic name is invalid: %s", reason)
	}
	if t := s.Topic(name); t != nil {
		if t.Deleting {
			return refuse(kerr.TopicAlreadyExists, "Topic '%s' is marked for deletion.", name)
		}
		return refuse(kerr.TopicAlreadyExists, "Topic '%s' already exists.", name)
	}
	if other, collides := s.Colliding(name); collides {
		return refuse(kerr.InvalidTopicException, "Topic '%s' collides with existing topic: %s", name, other)
	}
	if other, broker := s.Namesake(name); other != "" {
		return refuse(kerr.InvalidTopicException, "Topic '%s' collides with existing topic %s, because the disk of node %d ignores the case of names.", name, other, broker)
	}
	return nil
}

// invalidName returns Kafka's message for why a topic name is invalid, or "" if it is valid.
func invalidName(name string) string {
	switch {
	case name == "":
		return "the empty string is not allowed"
	case name == ".":
		return "'.' is not allowed"
	case name == "..":
		return "'..' is not allowed"
	case len(name) > topicNameMax:
		return "the length of '" + name + "' is longer than the max allowed length 249"
	case strings.ContainsFunc(name, func(r rune) bool {
		return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '.' || r == '_' || r == '-')
	}):
		return "'" + name + "' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'"
	}
	return ""
}

// assignNew generates a new topic's id, and chooses its replicas or validates the requested ones.
func assignNew(s *catalog.Snapshot, f *facts, t *topicCreation) (replicas [][]int32, auto bool, err *Error) {
	if t.id.IsZero() {
		id, idErr := f.newID()
		if idErr != nil {
			return nil, false, AsError(idErr)
		}
		t.id = id
	}
	if len(t.req.Assignments) > 0 {
		replicas, err = manual(s, t.req)
		return replicas, false, err
	}
	switch {
	case t.req.ReplicationFactor < -1 || t.req.ReplicationFactor == 0:
		return nil, false, refuse(kerr.InvalidReplicationFactor, "Replication factor must be larger than 0, or -1 to use the default value.")
	case t.req.Partitions < -1 || t.req.Partitions == 0:
		return nil, false, refuse(kerr.InvalidPartitions, "Number of partitions was set to an invalid non-positive value.")
	}
	partitions, factor := int(t.req.Partitions), int(t.req.ReplicationFactor)
	if partitions == -1 {
		partitions = int(s.Settings.Int("num.partitions"))
	}
	if factor == -1 {
		factor, auto = s.Settings.ReplicationFactor(s.BrokerCount())
	}
	replicas, err = placeReplicas(s, f, t.id, 0, partitions, factor)
	return replicas, auto || t.auto, err
}

// manual validates a manual replica assignment.
func manual(s *catalog.Snapshot, req NewTopic) ([][]int32, *Error) {
	if req.ReplicationFactor != -1 {
		return nil, refuse(kerr.InvalidRequest, "A manual partition assignment was specified, but replication factor was not set to -1.")
	}
	if req.Partitions != -1 {
		return nil, refuse(kerr.InvalidRequest, "A manual partition assignment was specified, but numPartitions was not set to -1.")
	}
	byPartition := map[int32][]int32{}
	factor := 0
	for _, a := range req.Assignments {
		if _, ok := byPartition[a.Partition]; ok {
			return nil, refuse(kerr.InvalidReplicaAssignment, "Found multiple manual partition assignments for partition %d", a.Partition)
		}
		if err := checkReplicas(s, a.Brokers, factor); err != nil {
			return nil, err
		}
		factor = len(a.Brokers)
		byPartition[a.Partition] = a.Brokers
	}
	replicas := make([][]int32, len(byPartition))
	for i := range replicas {
		brokers, ok := byPartition[int32(i)]
		if !ok {
			return nil, refuse(kerr.InvalidReplicaAssignment, "partitions should be a consecutive 0-based integer sequence")
		}
		replicas[i] = brokers
	}
	return replicas, nil
}

// checkReplicas rejects a replica list that is empty, or has a duplicate or unregistered broker. If
// factor is not 0, the list must also have that length.
func checkReplicas(s *catalog.Snapshot, brokers []int32, factor int) *Error {
	if len(brokers) == 0 {
		return refuse(kerr.InvalidReplicaAssignment, "The manual partition assignment includes an empty replica list.")
	}
	sorted := slices.Sorted(slices.Values(brokers))
	for i, b := range sorted {
		if s.Broker(b) == nil {
			return refuse(kerr.InvalidReplicaAssignment, "The manual partition assignment includes broker %d, but no such broker is registered.", b)
		}
		if i > 0 && sorted[i-1] == b {
			return refuse(kerr.InvalidReplicaAssignment, "The manual partition assignment includes the broker %d more than once.", b)
		}
	}
	if factor != 0 && len(brokers) != factor {
		return refuse(kerr.InvalidReplicaAssignment, "The manual partition assignment includes a partition with %d replica(s), "+
			"but this is not consistent with previous partitions, which have %d replica(s).", len(brokers), factor)
	}
	return nil
}

// internalCreation returns the request to create an internal topic, with the partition count and
// settings from the broker's configuration.
func internalCreation(s *catalog.Snapshot, name string) *topicCreation {
	rules := catalog.RulesOf(name)
	partitions, replicas, auto, overrides := int(rules.Partitions), settings.AutoReplication(s.BrokerCount()), true, rules.Settings
	if !rules.Private {
		partitions, replicas, auto, overrides = s.Settings.InternalTopic(rules.Coordinator, s.BrokerCount())
	}
	req := NewTopic{Name: name, Partitions: int32(partitions), ReplicationFactor: int16(replicas)}
	for _, key := range slices.Sorted(maps.Keys(overrides)) {
		value := overrides[key]
		req.Configs = append(req.Configs, ConfigValue{Name: key, Value: &value})
	}
	return &topicCreation{req: req, auto: auto}
}

// ensuring is the state of an EnsureTopic request. The request completes when the topic exists and
// a leader has been elected for each partition, regardless of which request created the topic.
type ensuring struct {
	name     string
	done     func(error)
	creation *topicCreation
	err      *Error
}

func (e *ensuring) step(w *work, f *facts) outcome {
	if w.full() {
		return again
	}
	t := w.now.Topic(e.name)
	if t != nil && t.Deleting {
		return again
	}
	if e.creation == nil {
		e.creation = &topicCreation{req: NewTopic{Name: e.name, Partitions: -1, ReplicationFactor: -1}, immediate: true}
		if catalog.IsInternal(e.name) {
			if t == nil && f.awaitBrokers(w.now, e.creation.req) {
				e.creation = nil // its settings depend on the number of brokers
				return again
			}
			e.creation = internalCreation(w.now, e.name)
		}
	}
	var finished bool
	if t != nil {
		e.creation.made(t)
		_, finished = e.creation.continueWith(w, f, t)
	} else {
		var result *CreatedTopic
		if result, finished = e.creation.step(w, f, false); finished {
			e.err = result.Err
		}
	}
	if !finished {
		return again
	}
	return ready
}

func (e *ensuring) respond() {
	if e.err != nil {
		e.done(e.err)
		return
	}
	e.done(nil)
}

func (e *ensuring) fail(err *Error) { e.done(err) }
