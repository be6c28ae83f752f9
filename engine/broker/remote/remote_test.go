package remote

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"cairn/engine/broker/fetcher"
	"cairn/engine/broker/replica"
	"cairn/engine/storage/seglog"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// server is a broker that answers as it is told, and remembers what it was asked.
type server struct {
	t       *testing.T
	listens net.Listener

	mu        sync.Mutex
	requested []*kmsg.FetchRequest
	conns     []net.Conn
	respond   func(n int, req *kmsg.FetchRequest) *kmsg.FetchResponse // nil: the connection ends
}

func newServer(t *testing.T, respond func(n int, req *kmsg.FetchRequest) *kmsg.FetchResponse) *server {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &server{t: t, listens: l, respond: respond}
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			s.mu.Lock()
			s.conns = append(s.conns, c)
			s.mu.Unlock()
			go s.serve(c)
		}
	}()
	t.Cleanup(func() {
		_ = l.Close()
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, c := range s.conns {
			_ = c.Close()
		}
	})
	return s
}

func (s *server) serve(c net.Conn) {
	defer c.Close()
	for {
		var length [4]byte
		if _, err := io.ReadFull(c, length[:]); err != nil {
			return
		}
		frame := make([]byte, binary.BigEndian.Uint32(length[:]))
		if _, err := io.ReadFull(c, frame); err != nil {
			return
		}
		// key 2, version 2, correlation 4, client id, tags
		body := frame[8:]
		body = body[2+binary.BigEndian.Uint16(body)+1:]
		req := kmsg.NewPtrFetchRequest()
		req.SetVersion(int16(binary.BigEndian.Uint16(frame[2:])))
		if err := req.ReadFrom(body); err != nil {
			s.t.Error(err)
			return
		}
		s.mu.Lock()
		s.requested = append(s.requested, req)
		n := len(s.requested)
		s.mu.Unlock()
		resp := s.respond(n, req)
		if resp == nil {
			return
		}
		resp.SetVersion(req.Version)
		out := append(append([]byte{0, 0, 0, 0}, frame[4:8]...), 0)
		out = resp.AppendTo(out)
		binary.BigEndian.PutUint32(out, uint32(len(out)-4))
		if _, err := c.Write(out); err != nil {
			return
		}
	}
}

func (s *server) dial(int32) (net.Conn, error) { return net.Dial("tcp", s.listens.Addr().String()) }

func part(partition int32, offset int64) fetcher.Part {
	return fetcher.Part{Topic: seglog.ID{7}, Partition: partition, Position: replica.Position{Epoch: 3, Offset: offset, LastEpoch: 2}}
}

func request(parts ...fetcher.Part) fetcher.Request {
	return fetcher.Request{Whole: true, Parts: parts, Wait: time.Second, BytesMax: 1 << 20}
}

// change is a question that goes on from the one before.
func change(parts ...fetcher.Part) fetcher.Request {
	q := request(parts...)
	q.Whole = false
	return q
}

// req puts a question and waits for its response.
func req(t *testing.T, b *Brokers, q fetcher.Request) ([]fetcher.Response, error) {
	t.Helper()
	type result struct {
		responses []fetcher.Response
		err       error
	}
	c := make(chan result, 2)
	b.Fetch(5, q, func(responses []fetcher.Response, err error) { c <- result{responses, err} })
	select {
	case r := <-c:
		return r.responses, r.err
	case <-time.After(20 * time.Second):
		t.Fatal("no answer")
		return nil, nil
	}
}

func newBrokers(t *testing.T, s *server) *Brokers {
	b := New(Config{FrameBytesMax: 8 << 20, Timeout: time.Minute}, Deps{Open: s.dial})
	t.Cleanup(b.Close)
	return b
}

// respondWith is a response in session 9 about one partition.
func respondWith(change func(*kmsg.FetchResponseTopicPartition)) *kmsg.FetchResponse {
	resp := kmsg.NewPtrFetchResponse()
	resp.SessionID = 9
	t := kmsg.NewFetchResponseTopic()
	t.TopicID = seglog.ID{7}
	p := kmsg.NewFetchResponseTopicPartition()
	p.Partition, p.HighWatermark, p.LogStartOffset = 1, 50, 10
	change(&p)
	t.Partitions = append(t.Partitions, p)
	resp.Topics = append(resp.Topics, t)
	return resp
}

func TestASessionNamesWhatIsNew(t *testing.T) {
	s := newServer(t, func(int, *kmsg.FetchRequest) *kmsg.FetchResponse {
		return respondWith(func(p *kmsg.FetchResponseTopicPartition) { p.RecordBatches = []byte("batches") })
	})
	b := newBrokers(t, s)
	forgets := change()
	forgets.Gone = []fetcher.Key{{Topic: seglog.ID{7}, Partition: 2}}
	for i, q := range []fetcher.Request{request(part(1, 40), part(2, 0)), change(part(1, 41)), forgets, change(part(2, 0))} {
		responses, err := req(t, b, q)
		want := part(1, 40+int64(min(i, 1)))
		if err != nil || len(responses) != 1 || responses[0].Part != want || string(responses[0].Batches) != "batches" || responses[0].HighWatermark != 50 || responses[0].LogStart != 10 {
			t.Fatalf("%+v, %v", responses, err)
		}
	}
	for i, want := range []struct{ session, epoch, named, forgotten int }{{0, 0, 2, 0}, {9, 1, 1, 0}, {9, 2, 0, 1}, {9, 3, 1, 0}} {
		req := s.requested[i]
		named := 0
		for _, topic := range req.Topics {
			named += len(topic.Partitions)
		}
		if int(req.SessionID) != want.session || int(req.SessionEpoch) != want.epoch || named != want.named || len(req.ForgottenTopics) != want.forgotten {
			t.Errorf("question %d: session %d, epoch %d, %d named, %d forgotten, want %+v", i, req.SessionID, req.SessionEpoch, named, len(req.ForgottenTopics), want)
		}
	}
	p := s.requested[1].Topics[0].Partitions[0]
	if p.FetchOffset != 41 || p.CurrentLeaderEpoch != 3 || p.LastFetchedEpoch != 2 || s.requested[1].MinBytes != 1 || s.requested[1].MaxWaitMillis != 1000 {
		t.Errorf("%+v", p)
	}
}

func TestWhatABrokerSaysOfAPartition(t *testing.T) {
	var change func(*kmsg.FetchResponseTopicPartition)
	s := newServer(t, func(int, *kmsg.FetchRequest) *kmsg.FetchResponse { return respondWith(change) })
	b := newBrokers(t, s)
	for name, c := range map[string]struct {
		change func(*kmsg.FetchResponseTopicPartition)
		part   fetcher.Part
		check  func(fetcher.Response) bool
	}{
		"not the leader": {func(p *kmsg.FetchResponseTopicPartition) { p.ErrorCode = 6 }, part(1, 40), func(a fetcher.Response) bool { return a.Err != nil && !a.Beyond }},
		"diverging": {func(p *kmsg.FetchResponseTopicPartition) { p.DivergingEpoch.Epoch, p.DivergingEpoch.EndOffset = 1, 30 }, part(1, 40),
			func(a fetcher.Response) bool {
				return a.Err == nil && a.Diverging != nil && a.Diverging.Epoch == 1 && a.Diverging.End == 30
			}},
		"before the start": {func(p *kmsg.FetchResponseTopicPartition) { p.ErrorCode = 1 }, part(1, 5), func(a fetcher.Response) bool { return a.Err == nil && a.Beyond && a.LogStart == 10 }},
		"out of range":     {func(p *kmsg.FetchResponseTopicPartition) { p.ErrorCode = 1 }, part(1, 40), func(a fetcher.Response) bool { return a.Err != nil && !a.Beyond }},
	} {
		change = c.change
		responses, err := req(t, b, request(c.part))
		if err != nil || len(responses) != 1 || !c.check(responses[0]) {
			t.Errorf("%s: %+v, %v", name, responses, err)
		}
	}
}

// Two questions may be on their way, from the first moment on.
func TestTwoQuestionsAtATime(t *testing.T) {
	hold := make(chan struct{})
	s := newServer(t, func(n int, _ *kmsg.FetchRequest) *kmsg.FetchResponse {
		if n == 1 {
			<-hold
		}
		return respondWith(func(p *kmsg.FetchResponseTopicPartition) { p.HighWatermark = int64(n) })
	})
	b := newBrokers(t, s)
	responded := make(chan int64, 3)
	done := func(responses []fetcher.Response, err error) {
		if err != nil {
			responded <- -1
			return
		}
		responded <- responses[0].HighWatermark
	}
	b.Fetch(5, request(part(1, 40)), done)
	b.Fetch(5, change(part(2, 0)), done)
	close(hold)
	for want := int64(1); want <= 2; want++ {
		if got := <-responded; got != want {
			t.Fatalf("answer %d, want %d", got, want)
		}
	}
	if _, err := req(t, b, request(part(1, 40))); err != nil {
		t.Fatal(err)
	}
}

// A question about replicas that are not in sync is on a connection of its own, with its own
// session: the others do not wait for it.
func TestWhoIsBehindHasAConnectionOfItsOwn(t *testing.T) {
	hold := make(chan struct{})
	s := newServer(t, func(_ int, req *kmsg.FetchRequest) *kmsg.FetchResponse {
		if req.Topics[0].Partitions[0].Partition == 2 {
			<-hold
		}
		return respondWith(func(p *kmsg.FetchResponseTopicPartition) { p.Partition = req.Topics[0].Partitions[0].Partition })
	})
	b := newBrokers(t, s)
	behind := request(part(2, 0))
	behind.Behind = true
	responded := make(chan error, 1)
	b.Fetch(5, behind, func(_ []fetcher.Response, err error) { responded <- err })
	for offset := int64(40); offset < 43; offset++ {
		if responses, err := req(t, b, request(part(1, offset))); err != nil || len(responses) != 1 {
			t.Fatalf("%+v, %v", responses, err)
		}
	}
	select {
	case err := <-responded:
		t.Fatalf("the held one is answered: %v", err)
	default:
	}
	close(hold)
	if err := <-responded; err != nil {
		t.Fatal(err)
	}
}

// Until a whole question is answered nobody knows the session's id: what follows it is whole too.
func TestSessionsBegin(t *testing.T) {
	var s session
	expect := func(id, epoch int32) {
		t.Helper()
		if i, e := s.next(false); i != id || e != epoch {
			t.Fatalf("session %d, epoch %d, want %d, %d", i, e, id, epoch)
		}
	}
	expect(0, 0)
	expect(0, 0)
	s.onResponse(8)
	expect(0, 0) // the second is on its way, and is the session that stays
	s.onResponse(9)
	s.onResponse(10)
	expect(10, 1)
	expect(10, 2)
	s.onResponse(10)
	expect(10, 3)
	s.epoch = 1<<31 - 1
	expect(10, 1<<31-1)
	expect(10, 1)
}

// Whatever goes wrong is said, once, and the next question begins anew.
func TestWhatFailsIsSaid(t *testing.T) {
	for name, respond := range map[string]func() *kmsg.FetchResponse{
		"the connection ends": func() *kmsg.FetchResponse { return nil },
		"no session":          func() *kmsg.FetchResponse { return kmsg.NewPtrFetchResponse() },
		"the session is gone": func() *kmsg.FetchResponse {
			resp := kmsg.NewPtrFetchResponse()
			resp.ErrorCode = 70
			return resp
		},
		"too long": func() *kmsg.FetchResponse {
			return respondWith(func(p *kmsg.FetchResponseTopicPartition) { p.RecordBatches = make([]byte, 9<<20) })
		},
	} {
		s := newServer(t, func(n int, _ *kmsg.FetchRequest) *kmsg.FetchResponse {
			if n == 2 {
				return respond()
			}
			return respondWith(func(*kmsg.FetchResponseTopicPartition) {})
		})
		b := newBrokers(t, s)
		for n := 1; n <= 3; n++ {
			if _, err := req(t, b, request(part(1, 40))); (err != nil) != (n == 2) {
				t.Errorf("%s: question %d: %v", name, n, err)
			}
		}
		s.mu.Lock()
		if last := s.requested[2]; last.SessionID != 0 || last.SessionEpoch != 0 || len(last.Topics) != 1 {
			t.Errorf("%s: the next question is %+v", name, last)
		}
		s.mu.Unlock()
	}
}

func TestCloseAnswersEverything(t *testing.T) {
	s := newServer(t, func(int, *kmsg.FetchRequest) *kmsg.FetchResponse { select {} })
	b := newBrokers(t, s)
	errs := make(chan error, 2)
	for range 2 {
		b.Fetch(5, request(part(1, 40)), func(_ []fetcher.Response, err error) { errs <- err })
	}
	b.Close()
	for range 2 {
		if err := <-errs; err == nil {
			t.Error("answered")
		}
	}
	if _, err := req(t, b, request(part(1, 40))); !errors.Is(err, ErrClosed) {
		t.Error(err)
	}
	unreachable := New(Config{FrameBytesMax: 1 << 20}, Deps{Open: func(int32) (net.Conn, error) { return nil, io.ErrUnexpectedEOF }})
	if _, err := req(t, unreachable, request(part(1, 40))); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Error(err)
	}
	unreachable.Close()
}

// A connection on which nobody asks is closed, and opened again.
func TestIdleConnectionsEnd(t *testing.T) {
	s := newServer(t, func(int, *kmsg.FetchRequest) *kmsg.FetchResponse {
		return respondWith(func(*kmsg.FetchResponseTopicPartition) {})
	})
	b := New(Config{FrameBytesMax: 1 << 20, Timeout: time.Minute, Idle: time.Millisecond}, Deps{Open: s.dial})
	defer b.Close()
	for range 3 {
		if _, err := req(t, b, request(part(1, 40))); err != nil {
			t.Fatal(err)
		}
		for deadline := time.Now().Add(10 * time.Second); ; time.Sleep(time.Millisecond) {
			b.mu.Lock()
			n := len(b.callers)
			b.mu.Unlock()
			if n == 0 {
				break
			}
			if time.Now().After(deadline) {
				t.Fatal("the caller stays")
			}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.conns) != 3 {
		t.Errorf("%d connections", len(s.conns))
	}
}
