package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
)

// witness logs in again and again at one node, whatever becomes of that. A node that starts may be
// away, but it may not refuse somebody it knows: clients give up then. Nor may it show too much.
type witness struct {
	mu     sync.Mutex // protects what follows
	served int
	faults []error
}

// witnessPause is between two logins.
const witnessPause = 10 * time.Millisecond

// watch has a witness at each node until the function is called, which returns what they saw.
func (a *accounts) watch() (end func() error) {
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	seen := make([]witness, len(a.nodes))
	for i, n := range a.nodes {
		all.Go(func() {
			for turn := 0; ctx.Err() == nil; turn++ {
				as := []sasl.Mechanism{byPassword(writerUser), a.token}[turn%2]
				seen[i].note(a.look(ctx, n, as))
				seen[i].note(n.hidesFromNobody())
				time.Sleep(witnessPause)
			}
		})
	}
	return func() error {
		cancel()
		all.Wait()
		var errs []error
		for i := range seen {
			w := &seen[i]
			if w.served == 0 {
				errs = append(errs, fmt.Errorf("nobody was served at node %d", i+1))
			}
			if len(w.faults) > 0 {
				errs = append(errs, fmt.Errorf("node %d, %d times: %w", i+1, len(w.faults), w.faults[0]))
			}
		}
		return errors.Join(errs...)
	}
}

func (w *witness) note(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case err == nil:
		w.served++
	case errors.Is(err, errWrong):
		w.faults = append(w.faults, err)
	}
}

// errWrong is an answer that no node may give, in whatever state it is.
var errWrong = errors.New("a wrong answer")

// look asks a node for two topics, of which the writer may see one.
func (a *accounts) look(ctx context.Context, n *node, as sasl.Mechanism) error {
	cl, err := a.client(n, as)
	if err != nil {
		return err
	}
	defer cl.Close()
	q := kmsg.NewPtrMetadataRequest()
	for _, name := range []string{openTopic, closedTopic} {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = kmsg.StringPtr(name)
		q.Topics = append(q.Topics, t)
	}
	got, err := cl.SeedBrokers()[0].Request(ctx, q)
	if errors.Is(err, kerr.SaslAuthenticationFailed) {
		return fmt.Errorf("%w: %w", errWrong, err)
	}
	if err != nil {
		return err
	}
	for _, t := range got.(*kmsg.MetadataResponse).Topics {
		denied := t.ErrorCode == kerr.TopicAuthorizationFailed.Code
		if name := *t.Topic; denied != (name == closedTopic) {
			return fmt.Errorf("%w: topic %s has error code %d", errWrong, name, t.ErrorCode)
		}
	}
	return nil
}

// hidesFromNobody asks the HTTP port for something that takes a login, without one.
func (n *node) hidesFromNobody() error {
	_, err := n.Get("/metrics")
	if err == nil {
		return fmt.Errorf("%w: metrics without a login", errWrong)
	}
	return err
}
