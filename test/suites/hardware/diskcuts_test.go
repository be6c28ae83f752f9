//go:build hardware

package hardware

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/platform/appliance/gpt"
	"cairn/platform/appliance/status"
	"cairn/test/image/machine"
)

var (
	cutsFlag = flag.Int("hardware.cuts", 2, "number of power cuts during moves to other disks")
	seedFlag = flag.Uint64("hardware.seed", 0, "seed of the power cuts; 0 picks one")
)

const (
	ledgerTopic          = "ledger"
	superblockChecksumAt = 2044 // in an ext4 partition
)

// ledger is a producer that remembers each acknowledged record by its offset.
type ledger struct {
	address string

	mu      sync.Mutex // protects what follows
	written int
	records map[int64]string
}

func (l *ledger) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.records)
}

// write produces until ctx ends, across restarts of the machine.
func (l *ledger) write(ctx context.Context) {
	for ctx.Err() == nil {
		client, err := kgo.NewClient(kgo.SeedBrokers(l.address), kgo.DefaultProduceTopic(ledgerTopic), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0))
		if err != nil {
			panic(err) // the options are valid
		}
		leave := sync.OnceFunc(client.Close) // which also gives up a record that is in flight
		for err == nil && ctx.Err() == nil {
			l.written++
			value, timer := strconv.Itoa(l.written), time.AfterFunc(5*time.Second, leave)
			var r *kgo.Record
			if r, err = client.ProduceSync(ctx, kgo.StringRecord(value)).First(); err == nil {
				l.mu.Lock()
				if _, twice := l.records[r.Offset]; !twice { // an offset that is used again means a loss
					l.records[r.Offset] = value
				}
				l.mu.Unlock()
			}
			timer.Stop()
			time.Sleep(pollPace) // a sensor's pace, which leaves the CPU to the copy
		}
		leave()
	}
}

// verify reads all acknowledged records. The producer must have stopped.
func (l *ledger) verify(t *testing.T) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(l.address), kgo.ConsumeTopics(ledgerTopic), kgo.DefaultProduceTopic(ledgerTopic))
	check(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	last, err := client.ProduceSync(ctx, kgo.StringRecord("end")).First()
	check(t, err)
	found := map[int64]string{}
	for found[last.Offset] == "" {
		fetched := client.PollFetches(ctx)
		check(t, fetched.Err())
		for r := range fetched.RecordsAll() {
			found[r.Offset] = string(r.Value)
		}
	}
	for offset, want := range l.records {
		if found[offset] != want {
			t.Fatalf("offset %d has %q, and %q was acknowledged", offset, found[offset], want)
		}
	}
}

// cutter cuts the power during moves.
type cutter struct {
	*vm
	admin  *admin
	random *rand.Rand
	ledger *ledger
	cuts   int
}

// phases are the lines after which the power is cut, and for how long at most it stays on.
var phases = []struct {
	line string
	most time.Duration
}{{reportsErasing, 3 * time.Second}, {reportsLastPass, 1500 * time.Millisecond}, {reportsCommitted, 100 * time.Millisecond}}

// move runs one move with a power cut in each phase. If fewer cuts are left for it, it picks their
// phases at random.
func (c *cutter) move(command string, target *machine.Drive) {
	seen := map[string]int{} // the lines of earlier moves
	for _, line := range []string{reportsErasing, reportsLastPass, reportsCommitted, reportsDone} {
		seen[line] = c.reported(line)
	}
	c.admin.run("machine", command, target.Name, "--erase", c.admin.disk(target.Name).EraseCode)
	count := min(len(phases), (*cutsFlag+1)/2, *cutsFlag-c.cuts) // each kind of move gets its half
	for _, i := range slices.Sorted(slices.Values(c.random.Perm(len(phases))[:count])) {
		p := phases[i]
		for deadline := time.Now().Add(timeout); c.reported(p.line) <= seen[p.line] && c.reported(reportsDone) <= seen[reportsDone]; time.Sleep(5 * time.Millisecond) {
			if time.Now().After(deadline) {
				c.t.Fatalf("the machine does not say %q", p.line)
			}
		}
		if c.reported(reportsDone) > seen[reportsDone] { // an earlier cut came after the commit
			break
		}
		pause := time.Duration(c.random.Int64N(int64(p.most)))
		time.Sleep(pause)
		unflushed := target.Disk.Unflushed()
		check(c.t, c.Cut(c.random))
		c.cuts++
		c.t.Logf("cut %d: %s, %v after %q, with %d kB unflushed on the target and %d records acknowledged", c.cuts, command, pause.Round(time.Millisecond), p.line, unflushed>>10, c.ledger.count())
		done := c.reported(reportsDone) > seen[reportsDone]
		clear(seen)
		if c.on(); done {
			break
		}
	}
	eventually(c.t, "wait for the move", func() error {
		out, err := c.admin.try("machine", "disks", "--json")
		if err != nil {
			time.Sleep(time.Second)
			return err
		}
		var list status.DiskList
		check(c.t, json.Unmarshal([]byte(out), &list))
		if list.Move.State == status.MoveFailed {
			c.t.Fatal(list.Move.Error)
		}
		if list.Move.State != status.MoveDone {
			return fmt.Errorf("the move is %s", list.Move.State)
		}
		return nil
	})
	before := c.ledger.count()
	eventually(c.t, "produce on the new disk", func() error {
		if c.ledger.count() == before {
			return errors.New("no record is acknowledged")
		}
		return nil
	})
}

// A producer writes while the machine installs itself and then moves its data, back and forth. The
// power fails during the first pass, the last pass or the commit of each move. The unit tests of
// package move cut it at every step.
func TestDisksWithPowerCuts(t *testing.T) {
	t.Parallel()
	seed := cmp.Or(*seedFlag, rand.Uint64())
	t.Logf("-hardware.seed %d", seed)
	settings := managed(t)
	stick := usb("stick", flashed(t, settings))
	systems := []*machine.Drive{nvme("one", used(t)), nvme("two", blank(gigabyte))}
	stores := []*machine.Drive{nvme("three", blank(gigabyte)), nvme("four", used(t))}
	drives := slices.Concat([]*machine.Drive{stick}, systems, stores)
	v := newVM(t, machine.Config{Drives: drives, Memory: roomy})
	v.on()
	v.serves()
	v.use("-keep", "kept")
	c := &cutter{vm: v, admin: v.admin(settings), random: rand.New(rand.NewPCG(seed, 0)), ledger: &ledger{address: v.Address + ":9092", records: map[int64]string{}}}
	client, err := kgo.NewClient(kgo.SeedBrokers(c.ledger.address))
	check(t, err)
	_, err = kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, nil, ledgerTopic)
	client.Close()
	check(t, err)
	ctx, stop := context.WithCancel(t.Context())
	var producer sync.WaitGroup
	producer.Go(func() { c.ledger.write(ctx) })
	defer producer.Wait()
	defer stop()

	var system, store *machine.Drive
	for round := 0; round < 2 || c.cuts < *cutsFlag; round++ {
		if round%2 == 0 {
			system = systems[round/2%2]
			c.move("install", system)
		} else {
			store = stores[round/2%2]
			c.move("data-disk", store)
		}
	}
	stop()
	producer.Wait()
	table, err := gpt.Read(store.Disk, store.Disk.Size()/gpt.SectorSize)
	check(t, err)
	// Few cuts tear a write of the superblock, so imitate one: its checksum is that of another version.
	v.off()
	check(t, store.Disk.Overwrite(table.Partitions[0].Offset()+superblockChecksumAt, []byte("torn")))
	v.onWith(drives, system, store)
	v.serves()
	v.use("-find", "kept")
	c.ledger.verify(t)
	v.off()
	checkFileSystem(t, store.Disk, table.Partitions[0].Offset())
	t.Logf("each of %d acknowledged records is there after %d power cuts", c.ledger.count(), c.cuts)
}
