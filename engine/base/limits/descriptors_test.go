package limits

import (
	"math"
	"testing"
)

func TestOpenFilesFitTheDescriptorLimit(t *testing.T) {
	for descriptors, want := range map[uint64]int{0: 16, 512: 51, 4096: 409, 1 << 20: 4096, math.MaxUint64: 4096} {
		l := Derive(1 << 30)
		l.Storage.FitDescriptors(descriptors)
		if err := l.Check(); err != nil || l.Storage.OpenFilesMax != want {
			t.Errorf("%d descriptors: %d open files, want %d: %v", descriptors, l.Storage.OpenFilesMax, want, err)
		}
	}
}
