package shareserver

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"cairn/engine/broker/controller"
	"cairn/engine/broker/share"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A record that is rejected, or reaches the delivery limit, stays in flight until its dead letter
// is written (KIP-1191). A change of leader in between may repeat the dead letter.

// quietFailures is how many attempts may fail before a Report says so. They take about a second.
const quietFailures = 5

// startLetters starts to write any dead letters that are due. p.mu is held.
func (p *partition) startLetters() {
	if !p.lettering && len(p.window.Dead()) > 0 {
		p.lettering = p.s.spawn(p.runLetters)
	}
}

func (p *partition) runLetters() {
	var err error
	for failures := 0; ; {
		var dead []share.Dead
		p.change(func(w *share.Window) {
			dead = w.Dead()
			p.lettering = len(dead) > 0
			p.reportLetters(dead, err, failures > quietFailures)
		})
		if len(dead) == 0 {
			return
		}
		g := p.queue.settings(p.s.deps.Catalog())
		if err = nil; g.DeadLetterTopic != "" {
			dead, err = p.writeLetters(g, dead)
		}
		if err == nil {
			failures = 0
			p.change(func(w *share.Window) { w.Archive(dead, g.DeadLetterTopic != "") })
			continue
		}
		p.s.ledger.letterFailures.Inc()
		p.change(func(*share.Window) { p.store.checks++ }) // the group may have been deleted meanwhile
		if failures++; !p.s.backOff(failures) {
			return
		}
	}
}

func (p *partition) reportLetters(dead []share.Dead, err error, failing bool) {
	p.s.ledger.update(p, failing, func(r *Report) {
		if r.DeadLetterError, r.DeadLettersWaiting = "", 0; failing {
			r.DeadLetterError = err.Error()
			for _, d := range dead {
				r.DeadLettersWaiting += d.Last - d.First + 1
			}
		}
	})
}

// writeLetters writes one batch of dead letters, and returns the records that it covers.
func (p *partition) writeLetters(g *settings.ShareGroup, dead []share.Dead) ([]share.Dead, error) {
	s, snap := p.s, p.s.deps.Catalog()
	to, err := s.deadLetterTopic(snap, g.DeadLetterTopic)
	if err != nil {
		return nil, err
	}
	select {
	case s.letters <- struct{}{}:
		defer func() { <-s.letters }()
	case <-s.ctx.Done():
		return nil, s.ctx.Err()
	}
	from, v := snap.TopicByID(p.id.Topic), p.replica.View()
	switch {
	case from == nil || !p.leads(v):
		return nil, kerr.NotLeaderForPartition
	case from == to:
		return dead, nil // the records are there already, and their dead letters would be delivered in turn
	}
	l := letters{
		view: v, group: p.queue.id, topic: from.Name, partition: p.id.Number, copies: g.CopyRecords, now: s.deps.Clock.Now().UnixMilli(),
		bytesMax: min(int(to.Settings.MaxMessageBytes), letterBytesMax), openMax: s.cfg.Limits.OpenBatchBytesMax,
	}
	if dead, err = l.addAll(dead); err != nil || l.builder.Count() == 0 {
		return dead, err
	}
	records, err := l.builder.Build(nil)
	if err == nil {
		err = s.produce(snap, to, p.id.Number%int32(len(to.Partitions)), records)
	}
	if err != nil {
		return nil, fmt.Errorf("produce to the dead-letter topic %s: %w", to.Name, err)
	}
	s.ledger.letters.Add(l.builder.Count())
	s.ledger.uncopied.Add(l.uncopied)
	return dead, nil
}

// deadLetterTopic returns the named topic if it may get dead letters. The broker writes them with
// its own rights, so the topic's owner must have agreed.
func (s *Server) deadLetterTopic(snap *catalog.Snapshot, name string) (*catalog.Topic, error) {
	t, prefix := live(snap.Topic(name)), snap.Settings.Text(settings.DeadLetterPrefix)
	switch {
	case !strings.HasPrefix(name, prefix):
		return nil, fmt.Errorf("the name of the dead-letter topic %.300q must start with %q (errors.deadletterqueue.topic.name.prefix)", name, prefix)
	case t == nil && snap.Settings.Bool("errors.deadletterqueue.auto.create.topics.enable"):
		return nil, fmt.Errorf("create the dead-letter topic %.300q: %w", name, s.createTopic(name))
	case t == nil:
		return nil, fmt.Errorf("the dead-letter topic %.300q does not exist: create it with %s=true", name, settings.DeadLettersEnable)
	case !t.Settings.DeadLetters:
		return nil, fmt.Errorf("topic %s does not accept dead letters: set %s=true on it", name, settings.DeadLettersEnable)
	}
	return t, nil
}

// createTopic asks for a dead-letter topic, and returns why it cannot be used yet.
func (s *Server) createTopic(name string) error {
	ctx, cancel := context.WithTimeout(s.ctx, callTimeout)
	defer cancel()
	done := make(chan []controller.CreatedTopic, 1)
	s.deps.CreateTopics(controller.CreateTopics{Timeout: storeTimeout, Topics: []controller.NewTopic{{
		Name: name, Partitions: -1, ReplicationFactor: -1, Configs: []controller.ConfigValue{
			{Name: settings.DeadLettersEnable, Value: new("true")}, {Name: "retention.ms", Value: new("-1")},
		},
	}}}, func(created []controller.CreatedTopic) { done <- created })
	if created, _ := receive(ctx, done); len(created) == 1 && created[0].Err != nil {
		return created[0].Err
	}
	return errors.New("the topic is not ready yet")
}

func (s *Server) produce(snap *catalog.Snapshot, t *catalog.Topic, partition int32, records []byte) error {
	leader := snap.LeaderOf(t.Partition(partition))
	if leader < 0 {
		return kerr.LeaderNotAvailable
	}
	req := &kmsg.ProduceRequest{Version: 13, Acks: -1, TimeoutMillis: int32(storeTimeout.Milliseconds()), Topics: []kmsg.ProduceRequestTopic{
		{TopicID: t.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: records}}},
	}}
	var resp kmsg.ProduceResponse
	if err := s.brokers.call(s.ctx, leader, req, &resp); err != nil {
		return err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return kerr.CorruptMessage
	}
	p := resp.Topics[0].Partitions[0]
	if p.ErrorCode != 0 && p.ErrorMessage != nil {
		return &controller.Error{Kind: kerr.TypedErrorForCode(p.ErrorCode), Message: *p.ErrorMessage}
	}
	return kerr.ErrorForCode(p.ErrorCode)
}
