package httpsink

import (
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/services/connect/task/tasktest"
)

func TestTheTimeoutStartsWhenTheUploadStops(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	s, _ := newSender(tasktest.NewEnv(t, Type(), map[string]string{"url": "http://" + listener.Addr().String(), "topics": "t"}))
	near, err := s.peer.Dial(t.Context(), "tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer near.Close()
	far, _ := listener.Accept()
	defer far.Close()
	synctest.Test(t, func(t *testing.T) {
		q, ended := &request{timeout: time.Minute}, make(chan error, 1)
		q.conn.Store(&near)
		go func() { ended <- q.watch(t.Context()) }()
		for range 20 {
			for _, pair := range [][2]net.Conn{{near, far}, {far, near}} { // the echo acknowledges the byte
				_, _ = pair[0].Write([]byte{1})
				_, _ = io.ReadFull(pair[1], make([]byte, 1))
			}
			if time.Sleep(q.timeout / 2); len(ended) > 0 {
				t.Fatal("a moving upload has timed out")
			}
		}
		if err := <-ended; !errors.Is(err, errTimeout) {
			t.Errorf("a stalled upload gives %v", err)
		}
	})
}

func FuzzResponseBody(f *testing.F) {
	for body, want := range map[string]bool{
		`{"took":1,"errors":true,"items":[{"index":{"status":400}},{"ind`: true,
		`{"errors":[{"message":"x"}]}`:                                    true, `{"partialSuccess":{"rejectedLogRecords":"2"}}`: true, `{"ok":false}`: true,
		`{"errors":false,"error":null,"failed":0}`: false, `{"errors":[ ],"data":{"error":"x"}}`: false, `ok {"error":1}`: false,
	} {
		if f.Add(body); reportsErrors(body) != want {
			f.Errorf("%s: want %v", body, want)
		}
	}
	f.Fuzz(func(t *testing.T, body string) {
		if items := bulkItems(body, 2); reportsErrors(body) && items != nil && len(items) != 2 {
			t.Errorf("%d items for 2 records", len(items))
		}
	})
}
