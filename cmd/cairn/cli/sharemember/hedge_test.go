package sharemember

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAHungBrokerDelaysARequestOnlyBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts atomic.Int32
		start := time.Now()
		got, err := hedge(t.Context(), func() (int32, error) {
			n := attempts.Add(1)
			if n == 1 {
				<-t.Context().Done()
			}
			return n, nil
		})
		if got != 2 || err != nil || time.Since(start) != hedgeDelay {
			t.Errorf("attempt %d after %v: %v", got, time.Since(start), err)
		}
	})
}
