package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/internal/control/backup/ownstate"
)

func TestAnExternalPartIsRetriedUntilTheContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := retry(ctx, func() error { return fmt.Errorf("export: %w", ownstate.TemporaryError{Err: io.EOF}) })
		if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, io.EOF) {
			t.Errorf("the error is %v", err)
		}
	})
}
