package server

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/semaphore"

	"cairn/engine/services/mqtt/packet"
)

// fakeHub serves one client, and accepts its frames only while it has space.
type fakeHub struct {
	route *route
	space *semaphore.Weighted
	near  net.Conn

	mu            sync.Mutex // protects the following
	input, output []byte
	closed        packet.Reason
}

func startFakeHub(t *testing.T, p packet.Connect) *fakeHub {
	s := New()
	s.Attach(context.Background(), Deps{})
	h := &fakeHub{route: newRoute(s), space: semaphore.NewWeighted(1)}
	h.route.sendWithin = func(f frame, timeout time.Duration) bool {
		if !acquire(t.Context(), h.space, 1, timeout) {
			return t.Context().Err() != nil
		}
		defer h.space.Release(1)
		h.mu.Lock()
		defer h.mu.Unlock()
		h.input = append(h.input, f.data...)
		if f.kind == frameClose {
			h.closed = packet.Reason(f.n)
		}
		return true
	}
	s.setRoute(h.route)
	near, far := net.Pipe()
	h.near = near
	served := make(chan struct{})
	t.Cleanup(func() { near.Close(); <-served; s.Close() })
	go func() {
		defer close(served)
		s.Serve(Conn{Conn: far, Login: func(Credentials) (string, int64, error) { return "", 0, nil }})
	}()
	go io.Copy(h, near)
	near.Write(packet.AppendConnect(nil, &p))
	synctest.Wait()
	return h
}

func (h *fakeHub) Write(data []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.output = append(h.output, data...)
	return len(data), nil
}

func (h *fakeHub) send(data string) {
	h.route.deliver(frame{kind: frameData, id: 1, data: []byte(data)})
}

func (h *fakeHub) closeReason() packet.Reason {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.closed
}

// expect compares what the client gets within a time.
func (h *fakeHub) expect(t *testing.T, d time.Duration, want string) {
	t.Helper()
	time.Sleep(d)
	synctest.Wait()
	h.mu.Lock()
	defer h.mu.Unlock()
	if string(h.output) != want {
		t.Fatalf("the client got %x, want %x", h.output, want)
	}
	h.output = nil
}

const accepted, puback = "\x20\x02\x00\x00", "\x40\x02\x00\x01"

func TestEachPingGetsOneResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startFakeHub(t, packet.Connect{Version: packet.V311, ClientID: "c"})
		h.near.Write([]byte(pingRequest))
		h.expect(t, time.Second, "")
		h.send(accepted)
		h.expect(t, pingDelay, accepted+pingResponse)
		h.near.Write([]byte(pingRequest))
		h.expect(t, pingDelay/2, "")
		h.send(puback + pingResponse + puback + pingResponse)
		h.expect(t, time.Minute, puback+puback+pingResponse)
	})
}

func TestPingsAreAnsweredWhileTheHubAcceptsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startFakeHub(t, packet.Connect{Version: packet.V311, ClientID: "c", KeepAlive: 10})
		h.send(accepted)
		h.space.Acquire(t.Context(), 1)
		var sent []byte
		publish := func(n int) {
			for i := range n {
				data := packet.AppendPublish(nil, packet.V311, &packet.Publish{Topic: "t", Payload: bytes.Repeat([]byte{byte(i)}, 1000)})
				sent = append(sent, data...)
			}
		}
		publish(50)
		sent = append(sent, pingRequest...)
		h.near.Write(sent)
		h.expect(t, pingDelay, accepted+pingResponse)

		written := len(sent)
		publish(2 * aheadBytesMax / 1000)
		go h.near.Write(sent[written:])
		h.expect(t, 11*time.Second, pingResponse+pingResponse)
		h.space.Release(1)
		h.expect(t, 10*time.Second, "")
		if !bytes.Equal(h.input, sent) {
			t.Errorf("the hub has %d of %d bytes, or in another order", len(h.input), len(sent))
		}
	})
}

func TestAClientsOwnKeepAliveIsEnforced(t *testing.T) {
	for keepAlive, want := range map[uint16]packet.Reason{0: packet.Success, 120: packet.KeepAliveTimeout} {
		synctest.Test(t, func(t *testing.T) {
			h := startFakeHub(t, packet.Connect{Version: packet.V5, ClientID: "c", KeepAlive: keepAlive})
			h.expect(t, 179*time.Second, "")
			early := h.closeReason()
			h.expect(t, 2*time.Second, "")
			if late := h.closeReason(); early != packet.Success || late != want {
				t.Errorf("with %d s, the reasons are %v and then %v", keepAlive, early, late)
			}
		})
	}
}
