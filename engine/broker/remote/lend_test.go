package remote

import (
	"testing"

	"cairn/engine/broker/fetcher"
)

func TestResponseBufferIsFreedAfterItsLastBatch(t *testing.T) {
	freed := 0
	answers := []fetcher.Answer{{Batches: []byte("a")}, {}, {Batches: []byte("b")}}
	lend(answers, func() { freed++ })
	if answers[2].Release(); freed != 0 || answers[1].Release != nil {
		t.Fatalf("freed %d times while a batch is in use", freed)
	}
	if answers[0].Release(); freed != 1 {
		t.Fatalf("freed %d times after the last release", freed)
	}
	if lend(make([]fetcher.Answer, 2), func() { freed++ }); freed != 2 {
		t.Error("a response without batches is not freed at once")
	}
}
