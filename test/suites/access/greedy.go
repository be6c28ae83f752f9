package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/bench/measure"
	"cairn/test/budget"
)

// quotas are what greedy clients may have, as Kafka names it.
var quotas = []struct {
	kind, key, of string
	rate          float64
}{
	{produces, "producer_byte_rate", "bytes a second", 400_000},
	{fetches, "consumer_byte_rate", "bytes a second", 400_000},
	{requests, "request_percentage", "percent of a processor", 3},
	{connects, "connection_creation_rate", "connections a second", 10},
}

const (
	greedyUser = "greedy" // has quotas
	freeUser   = "free"   // has none
	counts     = 4 * time.Second
	// countsTime is the same for the processor's time, which such a client has in pieces of a quarter
	// of a second.
	countsTime = 12 * time.Second
)

// greedy has clients ask for ten times their quota.
func (s *suite) greedy(ctx context.Context, dir string) error {
	n, err := s.newNode(ctx, dir)
	if err != nil {
		return err
	}
	defer n.Kill()
	for _, name := range []string{greedyUser, freeUser, "anna"} {
		if err := n.user(ctx, name, rightPassword, ""); err != nil {
			return err
		}
	}
	if _, err := n.certificate(ctx, "anna"); err != nil {
		return err
	}
	client, err := n.client("anna", rightPassword)
	if err != nil {
		return err
	}
	defer client.Close()
	if err := errors.Join(setQuotas(ctx, kadm.NewClient(client)), fill(ctx, n)); err != nil {
		return err
	}
	var beside []disturbance
	for _, q := range quotas {
		c := crowd{Kind: q.kind, Address: n.scram, User: freeUser, Lasts: settles + time.Second}
		wanted, err := n.takes(ctx, c)
		if err != nil {
			return err
		}
		c.User, c.Lasts = greedyUser, settles+counts
		if q.kind == requests {
			c.Lasts = settles + countsTime
		}
		got, err := n.takes(ctx, c)
		if err != nil {
			return err
		}
		what := fmt.Sprintf("a client wants %.0f %s, may have %.0f and gets %.2f", wanted, q.of, q.rate, got)
		if wanted >= 10*q.rate || q.kind == requests && wanted >= 5*q.rate { // the clients need the processors, too
			s.outcome(what, checkShare(q.kind, got/q.rate))
		} else if err := budget.Inconclusive(what, errors.New("it wants too little more")); err != nil {
			s.outcome(q.key, err)
		}
		beside = append(beside, c.beside("one that wants too much of "+q.kind))
	}
	return s.compare(ctx, client, beside)
}

// checkShare checks the share of its quota that a client got. On a busy machine, a client may get
// less, and the node's CPU time outside of requests grows.
func checkShare(kind string, share float64) error {
	least, most := 1-budget.QuotaError, 1+budget.QuotaError
	if !budget.Enforced() {
		if least = 0.25; kind == requests {
			most = 2
		}
	}
	if share < least || share > most {
		return fmt.Errorf("that is %.2f times the quota, want %.2f to %.2f", share, least, most)
	}
	return nil
}

func setQuotas(ctx context.Context, admin *kadm.Client) error {
	for _, q := range quotas {
		kind, name := "user", greedyUser
		if q.kind == connects {
			kind, name = "ip", addressOf(greedyUser).String()
		}
		done, err := admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: kind, Name: &name}}, Ops: []kadm.AlterClientQuotaOp{{Key: q.key, Value: q.rate}},
		}})
		for _, one := range done {
			err = errors.Join(err, one.Err)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", q.key, err)
		}
	}
	return nil
}

// fill writes what those who fetch read again and again, in batches that are small beside the quota.
func fill(ctx context.Context, n *node) error {
	client, err := n.client("anna", rightPassword, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(2*valueSize))
	if err != nil {
		return err
	}
	defer client.Close()
	var all []*kgo.Record
	for range bulk {
		all = append(all, &kgo.Record{Topic: bulkTopic, Value: make([]byte, valueSize)})
	}
	return client.ProduceSync(ctx, all...).FirstErr()
}

// takes has greedy clients come, and returns what they got in a second. Of the processor that is what
// the node has used, but for what it uses anyway.
func (n *node) takes(ctx context.Context, c crowd) (float64, error) {
	if c.Kind != requests {
		return c.run(ctx)
	}
	idle, err := n.busy(time.Second)
	if err != nil {
		return 0, err
	}
	ended := make(chan error, 1)
	go func() {
		_, err := c.run(ctx)
		ended <- err
	}()
	time.Sleep(settles)
	got, err := n.busy(c.Lasts - settles)
	return got - idle, errors.Join(err, <-ended)
}

// busy is how much of a processor the node uses for a while, in percent.
func (n *node) busy(lasts time.Duration) (float64, error) {
	began, err := measure.CPU(n.PID())
	if err != nil {
		return 0, err
	}
	time.Sleep(lasts)
	now, err := measure.CPU(n.PID())
	return 100 * (now - began).Seconds() / lasts.Seconds(), err
}
