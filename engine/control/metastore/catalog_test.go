package metastore

import (
	"errors"
	"fmt"
	"testing"

	"cairn/engine/ensemble"
	"cairn/engine/kafka/catalog"
)

// A write whose outcome is unknown is never reported as one that was not applied, whatever else
// ended with it.
func TestUncertainStaysUncertain(t *testing.T) {
	for range 100 {
		err := treeError(errors.Join(ensemble.ErrUncertain, ensemble.ErrClosed))
		if !errors.Is(err, catalog.ErrUncertain) || errors.Is(err, catalog.ErrClosed) {
			t.Fatal(err)
		}
	}
}

// What passes by itself is not reported as a tree that takes no more, and the other way round.
func TestBusyIsNotFull(t *testing.T) {
	for from, want := range map[error]error{
		ensemble.ErrFull: catalog.ErrBusy, ensemble.ErrTreeFull: catalog.ErrFull, ensemble.ErrTooLarge: catalog.ErrFull,
	} {
		err := treeError(fmt.Errorf("propose: %w", from))
		if !errors.Is(err, want) || errors.Is(err, catalog.ErrBusy) == errors.Is(err, catalog.ErrFull) {
			t.Errorf("%v became %v, want %v", from, err, want)
		}
	}
}
