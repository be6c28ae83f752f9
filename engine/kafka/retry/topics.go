package retry

import (
	"context"
	"errors"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Repeating a change of a topic would report a conflict with the caller's own first attempt, or delete
// a topic that another client has created since. The Kafka client repeats such requests blindly. The
// functions here therefore send each attempt to one broker themselves:
//
//  1. Read the topics' metadata, which also names the controller.
//  2. If an attempt's outcome was unknown, and the metadata now shows a change that it did not show
//     at first, that topic has succeeded.
//  3. Send the request for the remaining topics.

// Client is the part of kgo.Client that a change needs. A request to Broker(id) is not retried.
type Client[B kmsg.Requestor] interface {
	kmsg.Requestor
	Broker(id int) B
}

// Outcome is the result of a change for one topic.
type Outcome struct {
	Topic string
	// Err is a *kerr.Error or nil, and Message is the broker's explanation, if any.
	Err     error
	Message string
	// ID, Partitions and ReplicationFactor describe a topic that was created. The numbers are -1 if the
	// caller may not describe the topic's settings.
	ID                [16]byte
	Partitions        int32
	ReplicationFactor int16
}

func outcome(topic string, code int16, message *string) Outcome {
	o := Outcome{Topic: topic, Err: kerr.ErrorForCode(code)}
	if message != nil {
		o.Message = *message
	}
	return o
}

// timeoutMillis is how long a controller may work on a change. It is below the timeout of the node's
// HTTP routes, so that the controller's own error arrives first.
const timeoutMillis = 12_000

// CreateTopics creates topics that differ only in their names. Like the functions below, it returns one
// outcome for each distinct name, sorted by name, or the error of a request as a whole.
func CreateTopics[B kmsg.Requestor](ctx context.Context, client Client[B], template kmsg.CreateTopicsRequestTopic, names ...string) ([]Outcome, error) {
	send := func(to kmsg.Requestor, names []string) (results []Outcome, _ error) {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.TimeoutMillis = timeoutMillis
		for _, name := range names {
			template.Topic = name
			req.Topics = append(req.Topics, template)
		}
		resp, err := req.RequestWith(ctx, to)
		if err != nil {
			return nil, err
		}
		for _, t := range resp.Topics {
			o := outcome(t.Topic, t.ErrorCode, t.ErrorMessage)
			o.ID, o.Partitions, o.ReplicationFactor = t.TopicID, t.NumPartitions, t.ReplicationFactor
			results = append(results, o)
		}
		return results, nil
	}
	return through(creation, client, send).run(ctx, names)
}

// DeleteTopics deletes topics.
func DeleteTopics[B kmsg.Requestor](ctx context.Context, client Client[B], names ...string) ([]Outcome, error) {
	send := func(to kmsg.Requestor, names []string) (results []Outcome, _ error) {
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.TopicNames, req.TimeoutMillis = names, timeoutMillis
		for _, name := range names {
			req.Topics = append(req.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
		}
		resp, err := req.RequestWith(ctx, to)
		if err != nil {
			return nil, err
		}
		for _, t := range resp.Topics {
			if t.Topic != nil {
				results = append(results, outcome(*t.Topic, t.ErrorCode, t.ErrorMessage))
			}
		}
		return results, nil
	}
	return through(deletion, client, send).run(ctx, names)
}

// CreatePartitions grows a topic to the given number of partitions.
func CreatePartitions[B kmsg.Requestor](ctx context.Context, client Client[B], name string, count int32) ([]Outcome, error) {
	send := func(to kmsg.Requestor, _ []string) (results []Outcome, _ error) {
		req := kmsg.NewPtrCreatePartitionsRequest()
		req.Topics, req.TimeoutMillis = []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: count}}, timeoutMillis
		resp, err := req.RequestWith(ctx, to)
		if err != nil {
			return nil, err
		}
		for _, t := range resp.Topics {
			results = append(results, outcome(t.Topic, t.ErrorCode, t.ErrorMessage))
		}
		return results, nil
	}
	return through(growth(count), client, send).run(ctx, []string{name})
}

var creation = change{
	conflict: kerr.TopicAlreadyExists,
	possible: func(before topicState) bool { return before.missing },
	applied:  func(_, now topicState) bool { return now.exists },
}

var deletion = change{
	conflict: kerr.UnknownTopicOrPartition,
	possible: func(before topicState) bool { return before.exists },
	applied:  func(before, now topicState) bool { return now.missing || (now.exists && now.id != before.id) },
}

func growth(count int32) change {
	return change{
		conflict: kerr.InvalidPartitions,
		possible: func(before topicState) bool { return before.exists && before.partitions < count },
		applied:  func(_, now topicState) bool { return now.partitions == count },
	}
}

// topicState is a topic's metadata. Neither exists nor missing is set if the caller may not describe it.
type topicState struct {
	exists, missing bool
	id              [16]byte
	partitions      int32
	factor          int16
}

// change is a change of topics that is not idempotent.
type change struct {
	metadata kmsg.Requestor
	// broker returns a requestor that sends to the given broker, and does not retry.
	broker func(id int32) kmsg.Requestor
	send   func(to kmsg.Requestor, names []string) ([]Outcome, error)
	// possible reports whether a topic in the given state could be changed, and applied whether the change
	// has taken effect between two states.
	possible func(before topicState) bool
	applied  func(before, now topicState) bool
	// conflict is the controller's response to a change that has already taken effect.
	conflict error
}

// progress is what the attempts have found out about one topic.
type progress struct {
	Outcome
	before    topicState
	uncertain bool // an attempt may have taken effect
	done      bool
}

var (
	errNoController = Mark(errors.New("the cluster has no controller"))
	errPending      = Mark(errors.New("the controller has not confirmed the change"))
)

// through completes a kind of change with the means to send it.
func through[B kmsg.Requestor](c change, client Client[B], send func(to kmsg.Requestor, names []string) ([]Outcome, error)) change {
	c.metadata, c.broker, c.send = client, func(id int32) kmsg.Requestor { return client.Broker(int(id)) }, send
	return c
}

func (c change) run(ctx context.Context, names []string) ([]Outcome, error) {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	topics := map[string]*progress{}
	err := Do(ctx, func() error { return c.attempt(ctx, names, topics) })
	results := make([]Outcome, len(names))
	for i, name := range names {
		p := topics[name]
		if p == nil || (!p.done && p.Err == nil) {
			return nil, err
		}
		results[i] = p.Outcome
	}
	return results, nil
}

// attempt returns nil once every topic has its final outcome.
func (c change) attempt(ctx context.Context, names []string, topics map[string]*progress) error {
	controller, states, err := c.describe(ctx, names)
	if err != nil {
		return err
	}
	var pending []string
	for _, name := range names {
		p, now := topics[name], states[name]
		if p == nil {
			p = &progress{Outcome: Outcome{Topic: name}, before: now}
			topics[name] = p
		}
		if !p.done && p.uncertain && c.possible(p.before) && c.applied(p.before, now) {
			p.Outcome, p.done = Outcome{Topic: name, ID: now.id, Partitions: now.partitions, ReplicationFactor: now.factor}, true
		}
		if !p.done {
			pending = append(pending, name)
		}
	}
	if len(pending) == 0 {
		return nil
	}
	if controller < 0 {
		return errNoController
	}
	results, err := c.send(c.broker(controller), pending)
	if err != nil && ctx.Err() == nil && !errors.As(err, new(*kerr.Error)) {
		err = Mark(err) // no response has arrived
	}
	op, failed := errors.AsType[*net.OpError](err)
	sent := !failed || op.Op != "dial"
	for _, r := range results {
		if p := topics[r.Topic]; p != nil && !p.done {
			// A conflict may be with this change's own earlier attempt, which the metadata shows soon.
			own := p.uncertain && errors.Is(r.Err, c.conflict) && c.possible(p.before)
			p.Outcome, p.done = r, !own && !Transient(r.Err)
		}
	}
	for _, name := range pending {
		if p := topics[name]; !p.done {
			p.uncertain = p.uncertain || sent
			if err == nil {
				err = errPending
			}
		}
	}
	return err
}

// describe returns the controller's ID, or -1, and the states of the topics.
func (c change) describe(ctx context.Context, names []string) (controller int32, states map[string]topicState, _ error) {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := req.RequestWith(ctx, c.metadata)
	if err != nil {
		return -1, nil, err
	}
	states = map[string]topicState{}
	for _, t := range resp.Topics {
		s := topicState{missing: t.ErrorCode == kerr.UnknownTopicOrPartition.Code, id: t.TopicID, partitions: int32(len(t.Partitions))}
		if len(t.Partitions) > 0 {
			s.exists, s.factor = true, int16(len(t.Partitions[0].Replicas))
		}
		if t.Topic != nil {
			states[*t.Topic] = s
		}
	}
	return resp.ControllerID, states, nil
}
