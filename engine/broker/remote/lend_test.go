package remote

import (
	"testing"

	"cairn/engine/broker/fetcher"
)

func TestResponseBufferIsFreedAfterItsLastBatch(t *testing.T) {
	freed := 0
	responses := []fetcher.Response{{Batches: []byte("a")}, {}, {Batches: []byte("b")}}
	lend(responses, func() { freed++ })
	if responses[2].Release(); freed != 0 || responses[1].Release != nil {
		t.Fatalf("freed %d times while a batch is in use", freed)
	}
	if responses[0].Release(); freed != 1 {
		t.Fatalf("freed %d times after the last release", freed)
	}
	if lend(make([]fetcher.Response, 2), func() { freed++ }); freed != 2 {
		t.Error("a response without batches is not freed at once")
	}
}
