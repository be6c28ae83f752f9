package traffic

import (
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type countingConn struct{ net.Conn }

func (countingConn) Write(p []byte) (int, error) { return len(p), nil }
func (countingConn) Read(p []byte) (int, error)  { return len(p), nil }

func TestMeterLimitsBothDirectionsOfAllConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, began := &Meter{BytesPerSecond: 1000, Bytes: new(atomic.Int64), Connections: new(atomic.Int64)}, time.Now()
		open := func() net.Conn { return m.Wrap(countingConn{}) }
		done := make(chan error)
		go func() {
			_, err := open().Write(make([]byte, 30_000))
			done <- err
		}()
		_, err := io.ReadFull(open(), make([]byte, 10_000))
		if err = errors.Join(err, <-done); err != nil || m.Bytes.Load() != 40_000 || (time.Since(began)-40*time.Second).Abs() > time.Second/4 {
			t.Errorf("%d bytes take %v: %v", m.Bytes.Load(), time.Since(began), err)
		}
	})
}

func TestUsageSurvivesWrongClocks(t *testing.T) {
	for name, c := range map[string]struct {
		months string // 10 bytes are used in each
		want   int64
	}{
		"one month":             {"2027-01 2027-01", 20},
		"the next month":        {"2027-12 2028-01", 10},
		"a start in 1970":       {"2027-01 1970-01 2027-01", 30},
		"never set before":      {"1970-01 2027-01", 20},
		"a stale clock":         {"2027-03 2027-01 2027-03", 30},
		"a jump ahead and back": {"2027-01 2036-02 2027-01", 30},
		"to and fro":            {"2027-01 2027-02 2027-01 2027-02 2027-01", 50},
		"after a jump ahead":    {"2036-02 2027-01 2027-02", 10},
	} {
		var u Usage
		for month := range strings.FieldsSeq(c.months) {
			wall, _ := time.Parse("2006-01", month)
			u = u.advance(wall, 60)
			u.Bytes += 10
		}
		if u.Bytes != c.want {
			t.Errorf("%s: %+v, want %d bytes", name, u, c.want)
		}
	}
	if u := (Usage{Bytes: 5}).advance(time.Unix(0, 0), 32*86400); u.Bytes != 0 {
		t.Errorf("without a clock, the count is never reset: %+v", u)
	}
}
