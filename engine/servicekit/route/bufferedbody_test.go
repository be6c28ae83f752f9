package route

import (
	"bytes"
	"io"
	"net/http"
	"testing"
	"testing/synctest"

	"cairn/engine/auth/policy"
	"cairn/engine/base/limits"
	"cairn/engine/servicekit/host"
)

func TestLargeBodiesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host.New(host.Config{Limits: limits.Services{LargeBodiesMax: 1}}, host.Deps{})
		reserve := func() (func(), error) { return h.ReserveLargeBody(t.Context(), &policy.Principal{}) }
		read := func(size int) (*bufferedBody, error) {
			b := &bufferedBody{ReadCloser: io.NopCloser(bytes.NewReader(make([]byte, size))), reserve: reserve}
			data, err := ReadBody(b)
			if err == nil && len(data) != size {
				t.Errorf("read %d of %d bytes", len(data), size)
			}
			return b, err
		}
		first, err := read(4 << 20)
		if err != nil {
			t.Fatal(err)
		}
		small, err := read(limits.APIBodyBytesMax)
		if small.release(); err != nil {
			t.Errorf("a small body: %v", err)
		}
		refused, err := read(4 << 20)
		if refused.release(); err == nil || ProblemOf(err).Status != http.StatusServiceUnavailable {
			t.Errorf("a second large body: %v", err)
		}
		go first.release()
		if _, err := read(4 << 20); err != nil {
			t.Errorf("after the first request: %v", err)
		}
	})
}
