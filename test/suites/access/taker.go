package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// The kinds of crowds that are clients and take all that they get.
const (
	produces = "produce"
	fetches  = "fetch"
	requests = "requests"
	connects = "connections"
)

const (
	takers = 4 // who share a quota
	// settles is what passes before anything counts: half a second's worth may be had at once.
	settles   = 1500 * time.Millisecond
	bulkTopic = "bulk"
	bulk      = 4000 // records of bulkTopic
	valueSize = 10_000
	// batchHead is what a batch of one such record has beside its value. A Fetch gets as many bytes as it
	// asks for: part of a batch more would count against the quota, and be of no use.
	batchHead = 75
)

// atATime is how much each of them has in hand.
var atATime = map[string]int{produces: 1, fetches: 1, requests: 8, connects: 1}

// addressOf is where a user comes from: quotas for connections go by addresses.
func addressOf(user string) net.IP {
	if user == greedyUser {
		return net.IPv4(127, 3, 0, 1)
	}
	return net.IPv4(127, 3, 0, 2)
}

// take is what the process of such a crowd does: it prints what it got in a second.
func (c crowd) take(ctx context.Context) error {
	step, ok := map[string]func(context.Context, *kgo.Client) (int, error){
		produces: func(ctx context.Context, cl *kgo.Client) (int, error) {
			return valueSize, cl.ProduceSync(ctx, &kgo.Record{Topic: "greedy", Value: make([]byte, valueSize)}).FirstErr()
		},
		fetches: func(ctx context.Context, cl *kgo.Client) (bytes int, err error) {
			got := cl.PollFetches(ctx)
			got.EachRecord(func(r *kgo.Record) {
				bytes += len(r.Value)
				if r.Offset == bulk-1 {
					cl.SetOffsets(map[string]map[int32]kgo.EpochOffset{bulkTopic: {0: {Epoch: -1}}})
				}
			})
			return bytes, got.Err()
		},
		requests: func(ctx context.Context, cl *kgo.Client) (int, error) {
			_, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, cl)
			return 1, err
		},
		connects: func(ctx context.Context, _ *kgo.Client) (int, error) { return c.connect(ctx), nil },
	}[c.Kind]
	if !ok {
		return fmt.Errorf("there is no crowd %q", c.Kind)
	}
	began := time.Now()
	var sum atomic.Int64
	var all sync.WaitGroup
	errs := make(chan error, 1)
	taker := func(cl *kgo.Client) {
		for ctx.Err() == nil {
			got, err := step(ctx, cl)
			if err != nil && ctx.Err() == nil {
				select {
				case errs <- err:
				default:
				}
				return
			}
			if time.Since(began) > settles {
				sum.Add(int64(got))
			}
		}
	}
	for range takers {
		cl, err := c.client()
		if err != nil {
			return err
		}
		defer cl.Close()
		for range atATime[c.Kind] {
			all.Go(func() { taker(cl) })
		}
	}
	all.Wait()
	select {
	case err := <-errs:
		return err
	default:
	}
	fmt.Println(float64(sum.Load()) / (c.Lasts - settles).Seconds())
	return nil
}

func (c crowd) client() (*kgo.Client, error) {
	options := []kgo.Opt{
		kgo.SeedBrokers(c.Address), kgo.DialTLSConfig(&tls.Config{InsecureSkipVerify: true}), kgo.SASL(scram.Auth{User: c.User, Pass: rightPassword}.AsSha256Mechanism()), //nolint:gosec // the node is ours
		kgo.AllowAutoTopicCreation(), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()),
	}
	if c.Kind == fetches {
		options = append(options, kgo.ConsumeTopics(bulkTopic), kgo.FetchMaxBytes(2*(valueSize+batchHead)))
	}
	return kgo.NewClient(options...)
}

// connect connects once and asks something, and is 1 if there was an answer.
func (c crowd) connect(ctx context.Context) int {
	d := tls.Dialer{NetDialer: &net.Dialer{LocalAddr: &net.TCPAddr{IP: addressOf(c.User)}}, Config: &tls.Config{InsecureSkipVerify: true}} //nolint:gosec // the node is ours
	nc, err := d.DialContext(ctx, "tcp", c.Address)
	if err != nil {
		return 0
	}
	defer func() { _ = nc.Close() }()
	end, _ := ctx.Deadline()
	_ = nc.SetDeadline(end)
	if _, err := request(nc, kmsg.NewPtrApiVersionsRequest()); err != nil {
		return 0
	}
	return 1
}
