package brokerconn

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func frame(throttleMillis int32) []byte {
	body := (&kmsg.FetchResponse{Version: 13, ThrottleMillis: throttleMillis}).AppendTo(make([]byte, 5))
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

func TestAConnectionLastsUntilItFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		steps := []struct {
			response []byte
			delay    time.Duration
			fails    bool
			dials    int
		}{
			{frame(5000), 0, false, 1},
			{frame(0), 5 * time.Second, false, 1}, // throttling extends the timeout
			{frame(0), 2 * time.Second, true, 1},
			{slices.Concat([]byte{0x7f, 0, 0, 0}, frame(0)[4:]), 0, true, 2},
			{frame(0), 0, false, 3},
		}
		step, dials := make(chan int, 1), 0
		c := Client{Timeout: time.Second, ResponseBytesMax: 100, Dial: func(context.Context, int32) (net.Conn, error) {
			near, far := net.Pipe()
			dials++
			go func() {
				for size := make([]byte, 4); ; {
					if _, err := io.ReadFull(far, size); err != nil {
						return
					}
					io.CopyN(io.Discard, far, int64(binary.BigEndian.Uint32(size)))
					s := steps[<-step]
					time.Sleep(s.delay)
					far.Write(s.response)
				}
			}()
			return near, nil
		}}
		var buffer []byte
		for i, s := range steps {
			step <- i
			_, err := kmsg.NewPtrFetchRequest().RequestWith(t.Context(), c.Broker(1, &buffer))
			timedOut := errors.Is(err, os.ErrDeadlineExceeded)
			if (err != nil) != s.fails || timedOut != (s.fails && s.delay > 0) || dials != s.dials || cap(buffer) > 100 {
				t.Errorf("request %d: %d connections, a buffer of %d bytes: %v", i, dials, cap(buffer), err)
			}
		}
		c.Close()
		time.Sleep(time.Minute) // lets the delayed response end
	})
}
