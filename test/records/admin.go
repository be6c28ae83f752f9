package records

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/test/nodes/boxes"
)

const (
	lookMax = time.Second // for one node's metadata
	// MetadataVersion names topics by name and tells the leader's epoch.
	MetadataVersion = 9
)

// Admin asks nodes how things stand. The main goroutine owns it.
type Admin struct {
	ledger  *Ledger
	address func(nodeID int) string
	kgo     *kgo.Client
	Client  *kadm.Client // asks any node
}

// NewAdmin makes one that asks any node.
func NewAdmin(ledger *Ledger, seeds []string, address func(nodeID int) string) (*Admin, error) {
	client, err := kgo.NewClient(ClientOptions(seeds)...)
	if err != nil {
		return nil, err
	}
	return &Admin{ledger, address, client, kadm.NewClient(client)}, nil
}

// Close ends it.
func (a *Admin) Close() { a.kgo.Close() }

// Partition is one of any topic, as all nodes say.
type Partition struct {
	Topic     string
	Partition int32
	Leader    int32
	Epoch     int32
}

// Look returns all partitions if all nodes say the same of them and every replica is in sync; else
// an error says what is not so.
func (a *Admin) Look(ctx context.Context) ([]Partition, error) {
	var all []Partition
	for nodeID := 1; nodeID <= boxes.Count; nodeID++ {
		one, err := a.lookAt(ctx, nodeID)
		if err != nil {
			return nil, fmt.Errorf("box %d: %w", nodeID, err)
		}
		if nodeID > 1 {
			for i := range max(len(one), len(all)) {
				if i >= len(one) || i >= len(all) || one[i] != all[i] {
					return nil, fmt.Errorf("box %d and box 1 do not say the same of %d and %d partitions", nodeID, len(one), len(all))
				}
			}
		}
		all = one
	}
	return all, nil
}

func (a *Admin) lookAt(ctx context.Context, nodeID int) ([]Partition, error) {
	w, err := Dial(ctx, a.address(nodeID))
	if err != nil {
		return nil, err
	}
	defer w.Close()
	q := kmsg.NewPtrMetadataRequest()
	q.SetVersion(MetadataVersion)
	response, err := w.Request(q, lookMax)
	if err != nil {
		return nil, err
	}
	m := response.(*kmsg.MetadataResponse)
	if len(m.Brokers) != boxes.Count {
		return nil, fmt.Errorf("%d brokers", len(m.Brokers))
	}
	var all []Partition
	missing := map[Place]bool{}
	for _, p := range a.ledger.Places {
		missing[p] = true
	}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			one := Partition{*t.Topic, p.Partition, p.Leader, p.LeaderEpoch}
			if p.ErrorCode != 0 || p.Leader < 0 || len(p.ISR) != len(p.Replicas) || len(p.Replicas) != boxes.Count {
				return nil, fmt.Errorf("%s-%d has leader %d in epoch %d, replicas %v, in sync %v, error %d", *t.Topic, p.Partition, p.Leader, p.LeaderEpoch, p.Replicas, p.ISR, p.ErrorCode)
			}
			delete(missing, Place{*t.Topic, p.Partition})
			all = append(all, one)
		}
	}
	if len(missing) > 0 {
		return nil, fmt.Errorf("%d partitions of the load are not there", len(missing))
	}
	return all, nil
}

// Whole waits until Look has nothing to say.
func (a *Admin) Whole(ctx context.Context, timeout time.Duration) ([]Partition, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var last error // what an ended context says is of no use
	for {
		all, err := a.Look(ctx)
		switch {
		case err == nil:
			return all, nil
		case ctx.Err() == nil:
			last = err
		default:
			return nil, cmp.Or(last, err)
		}
		boxes.Pause(ctx, 4*boxes.PollPause)
	}
}

// Ends are the high watermarks of all places.
func (a *Admin) Ends(ctx context.Context) ([]int64, error) {
	topics := map[string]bool{}
	for _, p := range a.ledger.Places {
		topics[p.Topic] = true
	}
	var names []string
	for name := range topics {
		names = append(names, name)
	}
	listed, err := a.Client.ListEndOffsets(ctx, names...)
	if err == nil {
		err = listed.Error()
	}
	if err != nil {
		return nil, err
	}
	ends := make([]int64, len(a.ledger.Places))
	for i, p := range a.ledger.Places {
		at, ok := listed.Lookup(p.Topic, p.Partition)
		if !ok {
			return nil, fmt.Errorf("%v has no end", p)
		}
		ends[i] = at.Offset
	}
	return ends, nil
}

// Committed are a group's offsets of all places, 0 where there is none.
func (a *Admin) Committed(ctx context.Context, group int) ([]int64, error) {
	fetched, err := a.Client.FetchOffsets(ctx, groupNames[group])
	if err == nil {
		err = fetched.Error()
	}
	if err != nil {
		return nil, err
	}
	committed := make([]int64, len(a.ledger.Places))
	for i, p := range a.ledger.Places {
		if at, ok := fetched.Lookup(p.Topic, p.Partition); ok {
			committed[i] = at.At
		}
	}
	return committed, nil
}

// Again deletes the groups, which have no members, so that new ones read everything once more.
func (a *Admin) Again(ctx context.Context) error {
	deleted, err := a.Client.DeleteGroups(ctx, groupNames[:]...)
	if err == nil {
		err = deleted.Error()
	}
	if err != nil {
		return fmt.Errorf("delete the groups: %w", err)
	}
	a.ledger.Again()
	return nil
}

// Drain waits until every group has committed the end of every partition, and returns the ends.
func (a *Admin) Drain(ctx context.Context, timeout time.Duration) (ends []int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var last error // as in Whole
	for {
		switch ends, err = a.drained(ctx); {
		case err == nil:
			return ends, nil
		case ctx.Err() == nil:
			last = err
		default:
			return nil, cmp.Or(last, err)
		}
		boxes.Pause(ctx, 10*boxes.PollPause)
	}
}

func (a *Admin) drained(ctx context.Context) ([]int64, error) {
	ends, err := a.Ends(ctx)
	if err != nil {
		return nil, err
	}
	for group := range GroupsCount {
		committed, err := a.Committed(ctx, group)
		if err != nil {
			return ends, fmt.Errorf("offsets of group %d: %w", group, err)
		}
		for i, end := range ends {
			if committed[i] != end {
				return ends, fmt.Errorf("%v: group %d has committed %d, the high watermark is %d", a.ledger.Places[i], group, committed[i], end)
			}
		}
	}
	return ends, nil
}
