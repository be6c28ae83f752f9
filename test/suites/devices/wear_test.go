//go:build devices

package devices

import (
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"cairn/test/bench/measure"
	"cairn/test/bench/mqttload"
	"cairn/test/budget"
	"cairn/test/harness"
)

var wearSeconds = flag.Int("devices.wear", 0, "measure the bytes that the recording writes during this many seconds")

const (
	sensors = 200
	// wearWarmUp is the number of seconds in which a node creates its commit journal.
	wearWarmUp = 30
)

// wearLoad is what each sensor sends once a second, at QoS 0.
type wearLoad struct {
	name    string
	payload func() []byte
}

func randomPayload() []byte {
	payload := make([]byte, payloadBytes)
	rand.Read(payload)
	return payload
}

func jsonPayload() []byte {
	text := fmt.Sprintf(`{"time":%d,"temperature":%.2f,"humidity":%.2f,"pressure":%.1f,"voltage":%.3f,"rssi":%d}`,
		time.Now().UnixMilli(), 15+10*mathrand.Float64(), 30+40*mathrand.Float64(), 950+40*mathrand.Float64(), 3+mathrand.Float64(), -40-mathrand.IntN(50))
	return fmt.Appendf(nil, "%-*s", payloadBytes, text)
}

// Each load has its own node, on its own ext4 device. The nodes run at the same time.
func TestRecordingWear(t *testing.T) {
	if *wearSeconds <= 0 {
		t.Skip("this benchmark runs with -devices.wear 120")
	}
	loads := []wearLoad{{"random bytes", randomPayload}, {"JSON", jsonPayload}}
	var sites []*site
	var clients [][]*mqttload.Client
	for i := range loads {
		sites, clients = append(sites, startSite(t, harness.Config{DiskBytes: 4 << 30})), append(clients, nil)
		for n := range sensors {
			clients[i] = append(clients[i], sites[i].dial(mqttload.Options{ID: fmt.Sprint("sensor-", n)}))
		}
	}
	sent := 0
	run := func(seconds int) (counters []map[string]float64) {
		harness.Must(t, mqttload.Each(len(loads), len(loads), func(i int) error { return loads[i].send(clients[i], seconds) }))
		sent += seconds * sensors
		for _, s := range sites {
			s.awaitRecorded(int64(sent))
			counters = append(counters, s.writes())
		}
		return counters
	}
	before := run(wearWarmUp)
	for i, after := range run(*wearSeconds) {
		perByte := func(name string) float64 {
			return (after[name] - before[i][name]) / float64(*wearSeconds*sensors*payloadBytes)
		}
		t.Logf("%s: %.2f bytes written per byte, and %.1f flushes a second; the commit journal has %.2f, and the raft log %.2f in %.1f flushes a second",
			loads[i].name, perByte("device"), perByte("flushes")*sensors*payloadBytes, perByte("cairn_journal_written_bytes_total"),
			perByte("cairn_raftlog_appended_bytes_total"), perByte("cairn_raftlog_flushes_total")*sensors*payloadBytes)
		if perByte("device") > budget.MQTTRecordingWear {
			t.Errorf("%s exceeds its limit of %v", loads[i].name, budget.MQTTRecordingWear)
		}
	}
}

// send spreads the sensors' messages evenly over each second.
func (l wearLoad) send(clients []*mqttload.Client, seconds int) error {
	began := time.Now()
	for i := range seconds * len(clients) {
		time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / sensors)))
		n := i % len(clients)
		if err := clients[n].Publish(mqttload.Message{Topic: fmt.Sprintf("plant/sensor-%d/data", n), Payload: l.payload()}); err != nil {
			return err
		}
	}
	return nil
}

// writes writes back the page cache, and returns the counters of the device and the node's metrics.
func (s *site) writes() map[string]float64 {
	s.Disk.Sync()
	device, err := measure.DeviceOf(s.Dir)
	harness.Must(s.t, err)
	bytes, bytesErr := device.Written()
	flushes, flushesErr := device.Flushes()
	response, err := s.Request(http.MethodGet, "/metrics", "", nil)
	harness.Must(s.t, bytesErr, flushesErr, err)
	metrics, err := io.ReadAll(response.Body)
	harness.Must(s.t, err, response.Body.Close())
	sums := map[string]float64{"device": float64(bytes), "flushes": float64(flushes)}
	for line := range strings.Lines(string(metrics)) {
		if fields := strings.Fields(line); len(fields) >= 2 {
			name, _, _ := strings.Cut(fields[0], "{")
			value, _ := strconv.ParseFloat(fields[len(fields)-1], 64) // comments have no value
			sums[name] += value
		}
	}
	return sums
}
