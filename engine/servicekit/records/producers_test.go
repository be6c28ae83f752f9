package records

import (
	"maps"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// producersTest runs f with one partition on one broker. Its produce sends one record.
func producersTest(t *testing.T, f func(t *testing.T, c *fakeLeaders, produce func() Outcome)) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeLeaders(1, 1)
		f(t, c, func() Outcome { return c.produce(t, c.open(t), 1, 4, 1<<20)[0] })
	})
}

// failAfterAppend makes the next attempts append their batch and return the errors.
func (c *fakeLeaders) failAfterAppend(errs ...*kerr.Error) {
	c.fault = func(int32, int) (err *kerr.Error, appended bool) {
		if len(errs) > 0 {
			err, errs = errs[0], errs[1:]
		}
		return err, true
	}
}

func TestRetryAfterAnAppendStoresOnce(t *testing.T) {
	producersTest(t, func(t *testing.T, c *fakeLeaders, produce func() Outcome) {
		c.failAfterAppend(kerr.RequestTimedOut, kerr.NotLeaderForPartition, kerr.NotEnoughReplicasAfterAppend)
		if o := produce(); o.Err != nil || len(c.logs[0]) != 1 {
			t.Errorf("%+v, and the log is %q", o, c.logs[0])
		}
	})
}

func TestRecordIsNotTakenForTheRetryOfAFailedOne(t *testing.T) {
	producersTest(t, func(t *testing.T, c *fakeLeaders, produce func() Outcome) {
		c.failAfterAppend(kerr.UnknownServerError)
		if first, second := produce(), produce(); !first.Uncertain || second.Err != nil || c.ids != 1 {
			t.Errorf("%+v, then %+v, with %d ids", first, second, c.ids)
		}
	})
}

func TestUncertainBatchIsNotSplit(t *testing.T) {
	producersTest(t, func(t *testing.T, c *fakeLeaders, _ func() Outcome) {
		c.failAfterAppend(kerr.RequestTimedOut, kerr.MessageTooLarge)
		if o := c.produce(t, c.open(t), 4, 4, 1<<20); !o[0].Uncertain {
			t.Errorf("%+v", o)
		}
	})
}

func TestProducerContinuesAfterTheLogHasLostItsBatch(t *testing.T) {
	producersTest(t, func(t *testing.T, c *fakeLeaders, produce func() Outcome) {
		produce()
		before := maps.Clone(c.producers)
		produce()
		c.producers = before
		if o := produce(); o.Err != nil {
			t.Errorf("%+v", o)
		}
	})
}

func TestWithoutAnIDNothingUncertainIsRepeated(t *testing.T) {
	producersTest(t, func(t *testing.T, c *fakeLeaders, produce func() Outcome) {
		c.idError = kerr.CoordinatorLoadInProgress
		c.failAfterAppend(kerr.RequestTimedOut)
		if o := produce(); !o.Uncertain {
			t.Errorf("%+v", o)
		}
		began := time.Now()
		if o := produce(); o.Err != nil || time.Since(began) > idWaitShort+commitTime {
			t.Errorf("%+v after %v", o, time.Since(began))
		}
	})
}

func TestProducerIsReplaced(t *testing.T) {
	for name, change := range map[string]func(c *fakeLeaders){
		"after a restore":      func(c *fakeLeaders) { c.floor = 1000 },
		"after its last epoch": func(c *fakeLeaders) { c.failAfterAppend(kerr.InvalidRecord) },
		"in a full, old pool": func(c *fakeLeaders) {
			c.pool.countMax = 1
			time.Sleep(poolAgeMin)
		},
	} {
		producersTest(t, func(t *testing.T, c *fakeLeaders, produce func() Outcome) {
			produce()
			for _, p := range c.pool.partitions {
				p.idle[0].epoch, p.idle[0].sequence = math.MaxInt16-epochsReserved, 0
			}
			change(c)
			_, _ = c.open(t).Produce(t.Context(), c.pool, []Record{{}}, 1<<20)
			if o := produce(); o.Err != nil || c.ids != 2 {
				t.Errorf("%s: %+v, with %d ids", name, o, c.ids)
			}
		})
	}
}

func TestOnlyConcurrentCallsNeedMoreProducers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const callers, calls = 4, 10
		c := newFakeLeaders(2, 2)
		var all sync.WaitGroup
		for range callers {
			topic := c.open(t)
			all.Go(func() {
				for range calls {
					o, err := topic.Produce(t.Context(), c.pool, []Record{{Partition: 0}, {Partition: 1}}, 1<<20)
					if err != nil || slices.ContainsFunc(o, failed) {
						t.Errorf("%+v (%v)", o, err)
					}
				}
			})
		}
		all.Wait()
		if len(c.producers) != 2*callers || len(c.logs[0]) != callers*calls || len(c.logs[1]) != callers*calls {
			t.Errorf("%d producers for %d and %d records", len(c.producers), len(c.logs[0]), len(c.logs[1]))
		}
	})
}
