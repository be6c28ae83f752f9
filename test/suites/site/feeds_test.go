//go:build site

package site

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"cairn/test/harness"
	"cairn/test/site/ledger"
)

const (
	// roundTime is how long a round of inputs takes on an idle machine.
	roundTime = time.Second
	// sendTimeout ends the wait for an acknowledgement. That is no failure: the input is then optional.
	sendTimeout = 5 * time.Second
)

// sender sends the input with the number n. An error means that it was not acknowledged.
type sender func(ctx context.Context, n int) (ledger.Entry, error)

// feed sends numbered inputs at a steady rate, and remembers them.
type feed struct {
	send     sender
	perRound int
	halt     func() // ends the goroutine; nil while none runs
	audited  int    // the number of inputs at the last audit

	mu           sync.Mutex // protects the fields below; nothing is called while it is held
	sent         []ledger.Entry
	acknowledged int
	failure      error // of the last input
}

func (s *site) createFeeds(broker string) {
	s.events = &eventWriter{producer: s.newProducer("events")}
	s.feeds = map[string]*feed{
		"raw":    {perRound: sensorCount * (windowSeconds + 1), send: s.sensors(broker)},
		"logs":   {perRound: 5, send: s.log.append},
		"syslog": {perRound: 2, send: s.sendSyslog},
		"events": {perRound: 2, send: s.events.append},
		"fast":   {perRound: 5, send: s.newProducer("fast").numbers(0)},
		"bulk":   {perRound: 1, send: s.newProducer("bulk").numbers(0)},
	}
	s.t.Cleanup(s.stopFeeds)
}

func (s *site) stopFeeds() {
	for _, f := range s.feeds {
		f.stop()
	}
}

// underLoad runs do between two rounds of inputs, and then audits the site.
func (s *site) underLoad(do func()) {
	s.t.Helper()
	s.advance()
	do()
	s.advance()
	s.audit()
}

// advance starts all feeds, and waits until a round of each is acknowledged. A round gives every
// partition a record. The feeds run until the next audit.
func (s *site) advance() {
	s.t.Helper()
	s.advanceExcept(nil)
}

func (s *site) advanceExcept(stuck []string) {
	s.t.Helper()
	goals := map[string]int{}
	for topic, f := range s.feeds {
		f.start(s.round)
		done, _ := f.progress()
		goals[topic] = done + f.perRound
	}
	s.await("a round of inputs", func() error {
		for topic, f := range s.feeds {
			if done, failure := f.progress(); done < goals[topic] && !slices.Contains(stuck, topic) {
				return fmt.Errorf("the feed of %s is stuck: %v", topic, failure)
			}
		}
		return nil
	})
}

func (f *feed) start(round time.Duration) {
	if f.halt == nil {
		f.halt = every(round/time.Duration(f.perRound), func() { _ = f.sendWith(f.send) })
	}
}

func (f *feed) stop() {
	if f.halt != nil {
		f.halt()
		f.halt = nil
	}
}

// every calls do at an interval until the result is called, which waits for the last call.
func every(interval time.Duration, do func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		for tick := time.Tick(interval); ctx.Err() == nil; {
			do()
			select {
			case <-tick:
			case <-ctx.Done():
			}
		}
	})
	return func() { cancel(); wg.Wait() }
}

// sendWith sends the next input. Other goroutines than the feed's own must stop the feed first.
func (f *feed) sendWith(send sender) error {
	ctx, cancel := context.WithTimeout(context.Background(), sendTimeout)
	defer cancel()
	e, err := send(ctx, len(f.sent))
	f.mu.Lock()
	defer f.mu.Unlock()
	if last := len(f.sent) - 1; last >= 0 && f.sent[last].ID == e.ID { // a retry is no further input
		f.sent = f.sent[:last]
	}
	e.Optional = err != nil
	if f.sent, f.failure = append(f.sent, e), err; err == nil {
		f.acknowledged++
	}
	return err
}

// burst stops a feed, and sends inputs without a pause until count of them are acknowledged.
func (s *site) burst(topic string, count int, send sender) {
	s.t.Helper()
	s.feeds[topic].stop()
	for range count {
		harness.Eventually(s.t, "an input for "+topic, func() error { return s.feeds[topic].sendWith(send) })
	}
}

func (f *feed) progress() (acknowledged int, failure error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.acknowledged, f.failure
}

func (f *feed) inputs() []ledger.Entry {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.sent)
}

// recent returns the inputs since the last audit.
func (f *feed) recent() []ledger.Entry { return f.inputs()[f.audited:] }

// withdraw makes inputs optional, because a fault has destroyed them.
func (f *feed) withdraw(destroyed []ledger.Entry) {
	ids := ledger.IDs(destroyed)
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, e := range f.sent {
		f.sent[i].Optional = e.Optional || slices.Contains(ids, e.ID)
	}
}
