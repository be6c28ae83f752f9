package floor

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"cairn/engine/link"
)

const (
	// roundTimeout limits one round of requests to all peers.
	roundTimeout = 3 * time.Second
	// trialTimeout is how long a version on trial repeats the rounds while no peer responds. Its
	// machine has just booted, and may have no IP address yet.
	trialTimeout = time.Minute
	roundPause   = 500 * time.Millisecond
)

// Check is the input of CheckPeers.
type Check struct {
	// Link needs only this node's ID, cluster, key and peers.
	Link link.Config
	Keys link.Keys
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// OnTrial means that the version was installed by a rolling upgrade of the image.
	OnTrial bool
}

// CheckPeers returns an *OlderError if a peer runs an older release. A peer that does not respond
// counts as stopped. CheckPeers opens no listener and writes nothing, on any node.
func CheckPeers(c Check) error {
	if len(c.Link.Peers) == 0 {
		return nil
	}
	deadline := time.Now().Add(trialTimeout)
	for {
		responded, err := c.round()
		if err != nil || responded || !c.OnTrial || time.Now().After(deadline) {
			return err
		}
		time.Sleep(roundPause)
	}
}

// round queries all peers at once, and reports whether any has responded.
func (c Check) round() (responded bool, _ error) {
	cfg := c.Link
	cfg.MessageBytesMax = link.RequestBytesMax
	cfg.StreamBytesMax = link.RequestBytesMax
	cfg.QueueBytesMax = link.RequestBytesMax
	cfg.QueueMax = 1
	l, err := link.New(cfg, link.Deps{Dial: c.Dial, Floor: releases{}})
	if err != nil {
		return false, err
	}
	l.SetKeys(c.Keys)
	closeLink := sync.OnceFunc(func() { _ = l.Close() }) // it has no listener that could fail to close
	defer closeLink()
	timeout := time.AfterFunc(roundTimeout, closeLink)
	defer timeout.Stop()

	nodes := slices.Sorted(maps.Keys(cfg.Peers))
	results := make([]error, len(nodes))
	var requests sync.WaitGroup
	for i, node := range nodes {
		requests.Go(func() { results[i] = l.CheckRelease(node) })
	}
	requests.Wait()
	for i, err := range results {
		if errors.Is(err, link.ErrOlderRelease) {
			return true, &OlderError{Node: nodes[i]}
		}
	}
	return slices.Contains(results, nil), nil
}
