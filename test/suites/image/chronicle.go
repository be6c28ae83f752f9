package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/clients"
)

const (
	chronicleName = "chronicle" // of a topic and a znode
	writersCount  = 3           // of records, and of znodes
	// chroniclePartitions get the records in turn, so that the commit journal holds several logs.
	chroniclePartitions = 16
)

// chronicle is what clients wrote one after the other, and knows when each heard that it is there. They
// ask little of machines that are emulated, and do not try again when the power fails.
type chronicle struct {
	moment func() int // what time is, for the caller

	mu      sync.Mutex // protects what follows
	written int
	records []acknowledged
	znodes  []acknowledged
}

type acknowledged struct {
	moment int
	position
	text string
}

// position is where a record is stored.
type position struct {
	partition int32
	offset    int64
}

// next is a text that nobody has written.
func (c *chronicle) next() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.written++
	return strconv.Itoa(c.written)
}

func (c *chronicle) add(to *[]acknowledged, at position, text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	*to = append(*to, acknowledged{c.moment(), at, text})
}

// totals counts records and znodes.
func (c *chronicle) totals() (int, int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.records), len(c.znodes)
}

// write has clients write to machines until ctx ends. What is refused meanwhile, as during an election,
// was not acknowledged, and they go on with something else.
func (c *chronicle) write(ctx context.Context, hosts ...string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(ports(hosts, 9092)...), kgo.DefaultProduceTopic(chronicleName), kgo.ProducerLinger(0),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	if err != nil {
		return err
	}
	leave := sync.OnceFunc(client.Close)
	defer leave()
	defer context.AfterFunc(ctx, leave)() // a record that is on its way is given up with its client alone
	if _, err := kadm.NewClient(client).CreateTopic(ctx, chroniclePartitions, -1, nil, chronicleName); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return err
	}
	conn, err := dialZooKeeper(ports(hosts, 2181)...)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, conn.Close)() // which ends a request to a machine that is not there
	if err := clients.Until(ctx, func() error {
		_, err := conn.Create("/"+chronicleName, nil, 0, zk.WorldACL(zk.PermAll))
		if errors.Is(err, zk.ErrNodeExists) {
			return nil
		}
		return err
	}); err != nil {
		return err
	}
	record := func(text string) error {
		done, err := client.ProduceSync(ctx, kgo.StringRecord(text)).First()
		if err == nil {
			c.add(&c.records, position{done.Partition, done.Offset}, text)
		}
		return err
	}
	znode := func(text string) error {
		_, err := conn.Create("/"+chronicleName+"/"+text, nil, 0, zk.WorldACL(zk.PermAll))
		if err == nil {
			c.add(&c.znodes, position{}, text)
		}
		return err
	}
	var writers sync.WaitGroup
	for _, one := range []func(string) error{record, znode} {
		for range writersCount {
			writers.Go(func() {
				for ctx.Err() == nil {
					if one(c.next()) != nil {
						time.Sleep(pollPace) // the pause of a client that tries again
					}
				}
			})
		}
	}
	writers.Wait()
	return nil
}

// find asks a node for everything that was acknowledged up to a moment.
func (c *chronicle) find(ctx context.Context, moment int, kafka, zookeeper string) error {
	until := func(all []acknowledged) []acknowledged {
		return slices.DeleteFunc(slices.Clone(all), func(a acknowledged) bool { return a.moment > moment })
	}
	if err := findRecords(ctx, until(c.records), kafka); err != nil {
		return err
	}
	return findZnodes(until(c.znodes), zookeeper)
}

func findRecords(ctx context.Context, want []acknowledged, address string) error {
	if len(want) == 0 {
		return nil
	}
	last := map[int32]int64{} // the highest acknowledged offset of each partition that is not read yet
	for _, r := range want {
		last[r.partition] = max(last[r.partition], r.offset)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics(chronicleName), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return err
	}
	defer client.Close()
	ends, err := endOffsets(ctx, kadm.NewClient(client))
	if err != nil {
		return err
	}
	for partition, offset := range last {
		if end, _ := ends.Lookup(chronicleName, partition); end.Offset <= offset {
			return fmt.Errorf("partition %d ends at %d, and offset %d was acknowledged", partition, end.Offset, offset)
		}
	}
	there := map[position]string{}
	for len(last) > 0 {
		fetched := client.PollFetches(ctx)
		if err := fetched.Err(); err != nil {
			return err
		}
		for r := range fetched.RecordsAll() {
			if there[position{r.Partition, r.Offset}] = string(r.Value); r.Offset >= last[r.Partition] {
				delete(last, r.Partition)
			}
		}
	}
	for _, r := range want {
		if there[r.position] != r.text {
			return fmt.Errorf("partition %d has %q at offset %d, and %q was acknowledged", r.partition, there[r.position], r.offset, r.text)
		}
	}
	return nil
}

// endOffsets returns the first end offsets that all leaders report. Like Kafka's clients, it retries
// while a new leader responds with a retriable error, such as OFFSET_NOT_AVAILABLE (KIP-207).
func endOffsets(ctx context.Context, admin *kadm.Client) (kadm.ListedOffsets, error) {
	retry, timeout := time.Tick(100*time.Millisecond), time.After(30*time.Second)
	for {
		ends, err := admin.ListEndOffsets(ctx, chronicleName)
		if err = cmp.Or(err, ends.Error()); !kerr.IsRetriable(err) {
			return ends, err
		}
		select {
		case <-retry:
		case <-timeout:
			return nil, fmt.Errorf("list the end offsets: %w", err)
		}
	}
}

func findZnodes(want []acknowledged, address string) error {
	if len(want) == 0 {
		return nil
	}
	conn, err := dialZooKeeper(address)
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := conn.Sync("/" + chronicleName); err != nil {
		return err
	}
	there, _, err := conn.Children("/" + chronicleName)
	if err != nil {
		return err
	}
	slices.Sort(there)
	for _, z := range want {
		if _, found := slices.BinarySearch(there, z.text); !found {
			return fmt.Errorf("znode %s is missing, which was acknowledged", z.text)
		}
	}
	return nil
}

func dialZooKeeper(addresses ...string) (*zk.Conn, error) {
	conn, _, err := zk.Connect(addresses, time.Minute, zk.WithLogInfo(false), zk.WithLogger(quiet{}))
	return conn, err
}

// ports are addresses of hosts.
func ports(hosts []string, port int) (all []string) {
	for _, host := range hosts {
		all = append(all, fmt.Sprintf("%s:%d", host, port))
	}
	return all
}
