package controller

import (
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Limits on the number and total size of one resource's settings.
const (
	overridesMax     = 500
	overrideBytesMax = 64 << 10
)

// multiFull is a sentinel error. It means that the current metadata transaction (ZooKeeper multi)
// has no room for a resource's changes, which must wait for the next one. It never reaches a
// client.
var multiFull = &Error{}

// alteration is the state of an AlterConfigs or IncrementalAlterConfigs request. The changes to
// each resource are atomic.
type alteration struct {
	req     AlterConfigs
	done    func([]ResourceResult)
	results []ResourceResult
	times   map[resourceKey]int // how often each resource occurs in the request
}

type resourceKey struct {
	kind ResourceType
	name string
}

func (a *alteration) step(w *work, f *facts) outcome {
	if a.req.ValidateOnly {
		w = w.trial()
	}
	// step may be called several times for one request, and always restarts from the first
	// resource. That is safe: a change that an earlier call planned has either been applied, and is
	// now a no-op, or was lost and must be planned again.
	a.results = a.results[:0]
	if a.times == nil {
		a.times = make(map[resourceKey]int, len(a.req.Resources))
		for _, r := range a.req.Resources {
			a.times[resourceKey{r.Type, r.Name}]++
		}
	}
	for _, r := range a.req.Resources {
		if w.full() {
			return again
		}
		err := a.resource(w, f, r)
		if err == multiFull {
			return again
		}
		a.results = append(a.results, ResourceResult{Type: r.Type, Name: r.Name, Err: err})
	}
	return ready
}

// resource plans the changes to one resource's settings. The order of the checks and their messages
// match Kafka (ConfigAdminManager, ConfigurationControlManager). It returns multiFull if the
// changes do not fit in the current metadata transaction.
func (a *alteration) resource(w *work, f *facts, r ResourceChange) *Error {
	if a.times[resourceKey{r.Type, r.Name}] > 1 {
		return refuse(kerr.InvalidRequest, "Each resource must appear at most once.")
	}
	if err := checkChanges(r.Changes); err != nil {
		return err
	}
	switch r.Type {
	case TopicResource:
		return a.topic(w, f, r)
	case BrokerResource:
		return a.broker(w, r)
	case BrokerLoggerResource:
		return refuse(kerr.InvalidRequest, "cairn has no named loggers; set the log level with --log-level.")
	case GroupResource:
		return a.group(w, f, r)
	case ClientMetricsResource:
		return refuse(kerr.InvalidRequest, "cairn does not support settings for resource type %d.", r.Type)
	}
	return refuse(kerr.InvalidRequest, "Unknown resource type %d", r.Type)
}

func checkChanges(changes []ConfigChange) *Error {
	var null []string
	seen := map[string]bool{}
	for _, c := range changes {
		if seen[c.Name] {
			return refuse(kerr.InvalidRequest, "Error due to duplicate config keys")
		}
		seen[c.Name] = true
		if c.Op < SetConfig || c.Op > SubtractConfig {
			return refuse(kerr.InvalidRequest, "Unknown operations type %d", c.Op)
		}
		if c.Op != DeleteConfig && c.Value == nil {
			null = append(null, c.Name)
		}
	}
	if len(null) > 0 {
		return refuse(kerr.InvalidRequest, "Null value not supported for : %s", strings.Join(null, ", "))
	}
	return nil
}

// apply returns a resource's settings after the changes.
func (a *alteration) apply(current map[string]string, changes []ConfigChange, topic bool) (map[string]string, *Error) {
	next := map[string]string{}
	if a.req.Incremental {
		maps.Copy(next, current)
	}
	for _, c := range changes {
		switch c.Op {
		case SetConfig:
			next[c.Name] = *c.Value
		case DeleteConfig:
			delete(next, c.Name)
		case AppendConfig, SubtractConfig:
			if !settings.Appendable(c.Name, topic) {
				return nil, notAppendable(c, topic)
			}
			value, ok := next[c.Name]
			if !ok {
				value = settings.Default(c.Name, topic)
			}
			if c.Op == AppendConfig {
				next[c.Name] = settings.AppendTo(value, *c.Value)
			} else {
				next[c.Name] = settings.SubtractFrom(value, *c.Value)
			}
		}
	}
	if err := checkSize(next); err != nil {
		return nil, err
	}
	return next, nil
}

// checkSize limits a resource's settings, which must fit in one znode.
func checkSize(overrides map[string]string) *Error {
	size := 0
	for name, value := range overrides {
		size += len(name) + len(value)
	}
	if len(overrides) > overridesMax || size > overrideBytesMax {
		return refuse(kerr.PolicyViolation, "The resource's settings are too large: count %d, %d bytes. The maximum is %d settings and %d bytes.", len(overrides), size, overridesMax, overrideBytesMax)
	}
	return nil
}

func notAppendable(c ConfigChange, topic bool) *Error {
	op := map[ConfigOp]string{AppendConfig: "APPEND", SubtractConfig: "SUBTRACT"}[c.Op]
	if topic {
		return refuse(kerr.InvalidConfig, "Can't %s to key %s because its type is not LIST.", op, c.Name)
	}
	return refuse(kerr.InvalidConfig, "Config value %s is not allowed for config key: %s", strings.ToLower(op), c.Name)
}

func (a *alteration) topic(w *work, f *facts, r ResourceChange) *Error {
	if r.Name == "" {
		return refuse(kerr.InvalidRequest, "Default topic resources are not allowed.")
	}
	if reason := invalidName(r.Name); reason != "" {
		return refuse(kerr.InvalidTopicException, "Topic name is invalid: %s", reason)
	}
	next, refused := a.apply(w.now.TopicOverrides(r.Name), r.Changes, true)
	if refused != nil {
		return refused
	}
	t := w.now.Topic(r.Name)
	if next, refused = topicOverrides(w.now, f, r.Name, t, next); refused != nil {
		return refused
	}
	if t == nil || t.Deleting {
		return refuse(kerr.UnknownTopicOrPartition, "The topic '%s' does not exist.", r.Name)
	}
	carryPartitioner(w.now, t, next, !a.req.Incremental)
	if maps.Equal(t.Overrides, next) {
		return nil
	}
	op := put(w.now.HasTopicConfig(r.Name), catalog.TopicConfigPath(r.Name), catalog.EncodeConfig(next))
	if !t.Settings.Flushed && tried(w, op).Topic(r.Name).Settings.Flushed && !markUnflushed(w, f, t) {
		return multiFull
	}
	if !endEligible(w, tried(w, op).Topic(r.Name)) {
		return multiFull
	}
	w.do(op)
	return nil
}

func (a *alteration) broker(w *work, r ResourceChange) *Error {
	path := catalog.DefaultBrokerConfigPath()
	current, exists := w.now.DefaultBrokerOverrides()
	own := w.now.Settings
	if r.Name != "" {
		id, err := strconv.ParseInt(r.Name, 10, 32)
		if err != nil || strconv.FormatInt(id, 10) != r.Name { // "01" must not be accepted as broker 1
			return refuse(kerr.InvalidRequest, "Node id must be an integer, but it is: %s", r.Name)
		}
		if id < 0 {
			return refuse(kerr.InvalidRequest, "Invalid negative broker ID.")
		}
		if w.now.Broker(int32(id)) == nil {
			return refuse(kerr.InvalidRequest, "Unexpected broker id, expected %d, but received %s", w.now.Base().BrokerID, r.Name)
		}
		path = catalog.BrokerConfigPath(int32(id))
		current, exists = w.now.BrokerOverrides(int32(id))
		own = w.now.BrokerSettings(int32(id))
	}
	next, refused := a.apply(current, r.Changes, false)
	if refused != nil {
		return refused
	}
	if err := own.ValidateBroker(next, r.Name != ""); err != nil {
		kind := kerr.InvalidRequest
		if invalid := (*settings.Invalid)(nil); errors.As(err, &invalid) && invalid.Config() {
			kind = kerr.InvalidConfig
		}
		return refuse(kind, "%v", err)
	}
	if maps.Equal(current, next) {
		return nil
	}
	op := put(exists, path, catalog.EncodeConfig(next))
	after := tried(w, op)
	if err := checkTopicsDurability(w.now, after); err != nil {
		return refuse(kerr.InvalidRequest, "%v", err)
	}
	if after.Settings != w.now.Settings {
		for t := range after.Topics() {
			if !endEligible(w, t) {
				return multiFull
			}
		}
	}
	w.do(op)
	return nil
}

// groupNameMax is the maximum length in bytes of the name of a group with settings, because the
// name becomes a znode name.
const groupNameMax = 1000

func (a *alteration) group(w *work, f *facts, r ResourceChange) *Error {
	if r.Name == "" {
		return refuse(kerr.InvalidRequest, "Default group resources are not allowed.")
	}
	if len(r.Name) > groupNameMax {
		return refuse(kerr.InvalidRequest, "A group can have settings only if its name is at most %d bytes long, but this name has %d bytes.", groupNameMax, len(r.Name))
	}
	current, exists := w.now.GroupOverrides(r.Name)
	next, refused := a.apply(current, r.Changes, true)
	if refused != nil {
		return refused
	}
	if err := w.now.Settings.ValidateGroup(next); err != nil {
		return refuse(kerr.InvalidConfig, "%v", err)
	}
	if refused := checkShareSettings(w.now, current, next); refused != nil {
		return refused
	}
	path := catalog.GroupConfigPath(r.Name)
	switch {
	case exists && len(next) == 0:
		w.do(remove(path)) // no settings remain; nothing else would remove the znode, not even DeleteGroups
	case !maps.Equal(current, next):
		w.do(put(exists, path, catalog.EncodeConfig(next)))
	}
	return nil
}

// checkTopicsDurability returns an error if the new broker settings would give a topic a flush
// setting that cairn does not honour.
func checkTopicsDurability(before, after *catalog.Snapshot) error {
	if before.Settings == after.Settings {
		return nil
	}
	for t := range after.Topics() {
		if len(t.Overrides) == 0 {
			continue
		}
		if err := settings.CheckDurability(t.Settings); err != nil {
			return fmt.Errorf("topic %s: %w", t.Name, err)
		}
	}
	return nil
}

// tried returns the metadata snapshot that op would produce, without adding op to the transaction.
func tried(w *work, op catalog.Op) *catalog.Snapshot {
	trial := w.trial()
	trial.do(op)
	return trial.now
}

// endEligible clears the ELR of each partition whose ISR meets min.insync.replicas under the
// topic's new settings. Call it before writing those settings. Once the minimum is lowered, the
// leader acknowledges writes that the ELR's members lack, so they must no longer be eligible
// (KIP-966; ReplicationControlManager also clears the ELR on such a change). endEligible returns
// false if the metadata transaction reaches its size limit before all partitions are done.
func endEligible(w *work, t *catalog.Topic) bool {
	for i, p := range t.Partitions {
		if len(p.ELR) == 0 || p.Held || len(p.ISR) < t.Settings.EffectiveMinISR(p.Factor()) {
			continue
		}
		if w.full() {
			return false
		}
		next := p.State()
		next.ELR, next.ControllerEpoch = nil, w.now.ControllerEpoch
		w.do(setState(w.now.Topic(t.Name), int32(i), next))
	}
	return true
}

func (a *alteration) respond() { a.done(a.results) }

func (a *alteration) fail(err *Error) {
	results := make([]ResourceResult, 0, len(a.req.Resources))
	for _, r := range a.req.Resources {
		results = append(results, ResourceResult{Type: r.Type, Name: r.Name, Err: err})
	}
	a.done(results)
}
