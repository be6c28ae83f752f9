package engine_test

import (
	"io"
	"net"
	"net/http"
	"testing"

	"cairn/engine/broker/coordinator"
	"cairn/engine/httpserver"
	"cairn/engine/kafka/batch"
)

// The forwarders for names of release cd9cfdc that have logic of their own.

func TestDeprecatedParseCodec(t *testing.T) {
	if codec, ok := batch.ParseCodec("zstd"); !ok || codec.String() != "zstd" { //nolint:staticcheck // under test
		t.Errorf("zstd: %v, %v", codec, ok)
	}
	if codec, ok := batch.ParseCodec("brotli"); ok || codec != batch.None { //nolint:staticcheck // under test
		t.Errorf("brotli: %v, %v", codec, ok)
	}
}

func TestDeprecatedPartitionFor(t *testing.T) {
	// Java's "hello".hashCode() is 99162322.
	for count, want := range map[int32]int32{50: 22, 0: -1, -3: -1} {
		if got := coordinator.PartitionFor("hello", count); got != want { //nolint:staticcheck // under test
			t.Errorf("%d partitions: %d, want %d", count, got, want)
		}
	}
}

func TestDeprecatedServe(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	hello := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "hello") })
	c := httpserver.Serve(listener, []httpserver.Section{{Path: "/hello", Handler: hello}}) //nolint:staticcheck // under test
	defer c.Close()
	resp, err := http.Get("http://" + listener.Addr().String() + "/hello")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, _ := io.ReadAll(resp.Body); string(body) != "hello" {
		t.Errorf("%s: %q", resp.Status, body)
	}
}
