package kafkaops

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/api/retry"
)

func TestAwaitOffsets(t *testing.T) {
	for name, c := range map[string]struct {
		failure, want error
		lasts, waits  time.Duration
	}{
		"a leader catches up":    {kerr.OffsetNotAvailable, nil, time.Second, time.Second},
		"a leader stays behind":  {kerr.OffsetNotAvailable, kerr.OffsetNotAvailable, time.Hour, retry.Window},
		"a partition is offline": {kerr.LeaderNotAvailable, kerr.LeaderNotAvailable, time.Hour, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			listed, err := AwaitOffsets(t.Context(), func(context.Context, ...string) (kadm.ListedOffsets, error) {
				if time.Since(began) < c.lasts {
					return kadm.ListedOffsets{"t": {0: {}, 1: {Err: c.failure}}}, nil
				}
				return kadm.ListedOffsets{"t": {0: {}, 1: {}}}, nil
			})
			if err != nil || !errors.Is(listed.Error(), c.want) || time.Since(began) != c.waits {
				t.Errorf("%s: got %v and %v after %v", name, err, listed.Error(), time.Since(began))
			}
		})
	}
}
