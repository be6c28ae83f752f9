package peer

import (
	"errors"
	"log/slog"
	"net"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/broker/controller"
	"cairn/engine/broker/fetcher"
	"cairn/engine/broker/partition"
	"cairn/engine/storage/seglog"
)

func TestVouchersOnTheWire(t *testing.T) {
	list := []fetcher.DurableOffset{
		{Topic: seglog.ID{1, 2}, Partition: 3, Epoch: 4, Offset: 5, Member: partition.Member{Broker: 9, Epoch: 6}},
		{Topic: seglog.ID{7}, Partition: 1 << 30, Epoch: 1 << 30, Offset: 1 << 62, Member: partition.Member{Broker: 9, Epoch: 1 << 62}},
	}
	var got []fetcher.DurableOffset
	b := appendDurableOffsets(nil, list)
	if err := eachDurableOffset(9, b, func(v fetcher.DurableOffset) { got = append(got, v) }); err != nil || !slices.Equal(got, list) {
		t.Fatalf("%+v, %v", got, err)
	}
	if err := eachDurableOffset(9, b[:len(b)-1], func(fetcher.DurableOffset) {}); err == nil {
		t.Fatal("a half voucher is taken")
	}
}

// wire leads from broker 7 to other peers.
type wire struct{ to *Peers }

func (w wire) Send(_ uint64, b []byte) { w.to.Message(7, b) }
func (w wire) Request(_ uint64, b []byte) ([]byte, error) {
	response := w.to.HandleRequest(7, b)
	if response == nil {
		return nil, errors.New("no answer")
	}
	return response, nil
}
func (wire) Open(uint64) (net.Conn, error) { return nil, errors.ErrUnsupported }

type double struct{ Number int }

func TestQuestions(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	there := New(nil, log)
	here := New(wire{there}, log)
	request := func(what string, n int) (int, error) {
		type response struct {
			n   int
			err error
		}
		got := make(chan response, 1)
		Request(here, 1, what, double{n}, func(r double, err error) { got <- response{r.Number, err} })
		a := <-got
		return a.n, a.err
	}
	if _, err := request("double", 1); !errors.Is(err, kerr.RequestTimedOut) {
		t.Errorf("a broker that is being opened answers %v", err)
	}
	there.Serve(&Handlers{Requests: map[string]Handler{"double": NewHandler(func(from int32, q double, done func(double, error)) {
		if from != 7 {
			t.Errorf("broker %d has asked", from)
		}
		if q.Number < 0 {
			done(double{}, &controller.Error{Kind: kerr.InvalidRequest, Message: "why"})
			return
		}
		done(double{2 * q.Number}, nil)
	})}})
	if n, err := request("double", 21); n != 42 || err != nil {
		t.Error(n, err)
	}
	if n, err := request("double", 0); n != 0 || err != nil {
		t.Error(n, err)
	}
	refused := (*controller.Error)(nil)
	if _, err := request("double", -1); !errors.As(err, &refused) || refused.Kind != kerr.InvalidRequest || refused.Message != "why" {
		t.Error(err)
	}
	if _, err := request("half", 1); !errors.Is(err, kerr.UnsupportedVersion) {
		t.Errorf("an unknown question: %v", err)
	}
	here.Wait()
}

// The fields of a question and of a response lie beside those of all, as in the first release.
func TestTheWireIsThatOfTheFirstRelease(t *testing.T) {
	p := New(nil, slog.New(slog.DiscardHandler))
	p.Serve(&Handlers{Requests: map[string]Handler{"double": NewHandler(func(_ int32, q double, done func(double, error)) {
		done(double{2 * q.Number}, map[bool]error{true: &controller.Error{Kind: kerr.InvalidRequest, Message: "m"}}[q.Number > 9])
	})}})
	for request, want := range map[string]string{
		`{"What":"double","Number":4}`:   `{"Number":8}`,
		`{"What":"double","Number":40}`:  `{"Code":42,"Message":"m","Number":80}`,
		`{"What":"double","Number":"x"}`: `{"Code":42,"Number":0}`,
		`{"What":"half"}`:                `{"Code":35,"Message":"this broker does not know the question half"}`,
	} {
		if got := string(p.HandleRequest(1, []byte(request))); got != want {
			t.Errorf("%s is answered %s, want %s", request, got, want)
		}
	}
	if b, err := join(requestHeader{"double"}, double{4}); err != nil || string(b) != `{"What":"double","Number":4}` {
		t.Errorf("%s, %v", b, err)
	}
}
