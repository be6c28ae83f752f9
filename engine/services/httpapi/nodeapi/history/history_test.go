package history

import (
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"cairn/engine/base/pressure"
	"cairn/platform/clock"
	"cairn/platform/observe"
)

func value(s Sample, name string) float64 {
	return float64(s.Values[slices.IndexFunc(Metrics[:], func(m Metric) bool { return m.Name == name })])
}

func TestHistoryKeepsTheLast24Hours(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		h := New(Deps{Clock: clock.System(), Metrics: observe.Discard().Metrics, Machine: func() pressure.Machine {
			return pressure.Machine{Heat: []pressure.Heat{{Celsius: -1}, {Celsius: time.Since(began).Minutes()}}}
		}})
		h.Start()
		defer h.Close()
		time.Sleep(60*time.Hour + time.Second)
		samples := h.Samples()
		if bytes := cap(h.samples) * int(unsafe.Sizeof(Sample{})); len(samples) != 24*60+1 || bytes > 200_000 {
			t.Fatalf("%d samples in %d bytes", len(samples), bytes)
		}
		for i, s := range samples[:24*60] {
			if got, want := value(s, "temperature"), float64(36*60+1+i); got != want || !math.IsNaN(value(s, "kafka_sent_bytes")) {
				t.Fatalf("sample %d is from minute %v, want %v: %v", i, got, want, s.Values)
			}
		}
	})
}

func TestRatesAndLatenciesCoverOneInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		metrics, kafka := observe.Discard().Metrics, Kafka{}
		h := New(Deps{Clock: clock.System(), Metrics: metrics, Machine: func() pressure.Machine { return pressure.Machine{} }, Kafka: func() Kafka { return kafka }})
		minute := func(receivedBytes int64, latencies ...float64) {
			kafka.ReceivedBytes = receivedBytes
			for _, seconds := range latencies {
				metrics.Histogram("cairn_kafka_request_seconds", "api", "Produce").Observe(seconds)
			}
			time.Sleep(time.Minute)
			h.Record()
		}
		minute(6000, slices.Repeat([]float64{0.002}, 1000)...)
		minute(18000, 0.7, 0.7, 0.7, 1000)
		minute(0) // a topic was deleted
		nan := math.NaN()
		for i, want := range [][]float64{{100, 0.00175, 0.002485}, {200, 0.5 + 0.5*2/3, 60}, {nan, nan, nan}} {
			for j, name := range []string{"kafka_received_bytes", "kafka_produce_p50", "kafka_produce_p99"} {
				if got := value(h.Samples()[i], name); math.IsNaN(got) != math.IsNaN(want[j]) || math.Abs(got/want[j]-1) > 1e-4 {
					t.Errorf("minute %d: %s is %v, want %v", i, name, got, want[j])
				}
			}
		}
	})
}
