package backup

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestFullDiskEndsTheRetriesEarly(t *testing.T) {
	for name, c := range map[string]struct {
		message *string
		lasts   time.Duration
		want    error
		within  time.Duration
	}{
		"the disk stays full":        {new("full"), time.Hour, errDiskFull, fullDiskRetryTime + 500*time.Millisecond},
		"deleted files are removed":  {new("full"), time.Second, nil, 2 * time.Second},
		"a replica is being rebuilt": {nil, 30 * time.Second, nil, 31 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			var disk fullDisk
			start := time.Now()
			err := retry(t.Context(), func() error {
				if time.Since(start) >= c.lasts {
					return disk.appendError(0, nil, time.Now())
				}
				return disk.appendError(kerr.KafkaStorageError.Code, c.message, time.Now())
			})
			if took := time.Since(start); !errors.Is(err, c.want) || took > c.within {
				t.Errorf("%s: got %v after %v", name, err, took)
			}
		})
	}
}
