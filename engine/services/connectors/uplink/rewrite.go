package uplink

import (
	"bytes"
	"math"
	"regexp"
	"slices"
	"strconv"
	"time"

	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/lookup"
	"cairn/engine/services/connect/delivery"
)

// Headers that a link adds to records.
const (
	// pathHeader holds the topic that the record was written to, and the IDs of the clusters that it
	// has left, separated by spaces.
	pathHeader = lookup.CopyHeader
	// timestampHeader holds a timestamp that was replaced, in decimal Unix milliseconds.
	timestampHeader = "cairn.timestamp"
)

// route prevents loops for one topic.
type route struct {
	topic, targetTopic []byte
	source, target     []byte // cluster IDs
	relay              bool
	first              []byte   // the path of a record that was produced in the source cluster
	former             []string // earlier IDs of the target cluster
}

func newRoute(topic, targetTopic, source, target string, relay bool) *route {
	return &route{[]byte(topic), []byte(targetTopic), []byte(source), []byte(target), relay, []byte(targetTopic + " " + source), nil}
}

// pass reports whether a record is to be copied, and if so sets its path.
func (rt *route) pass(r *delivery.Record) bool {
	path := rt.first
	for _, h := range r.Headers {
		if h.Key != pathHeader {
			continue
		}
		// A path for another topic was copied by an application, which has made a new record.
		if topic, clusters, _ := bytes.Cut(h.Value, []byte(" ")); bytes.Equal(topic, rt.topic) {
			if !rt.relay || containsWord(clusters, rt.target) ||
				slices.ContainsFunc(rt.former, func(id string) bool { return containsWord(clusters, []byte(id)) }) {
				return false
			}
			path = bytes.Join([][]byte{rt.targetTopic, clusters, rt.source}, []byte(" "))
		}
	}
	r.Headers = slices.DeleteFunc(r.Headers, func(h batch.HeaderField) bool { return h.Key == pathHeader })
	r.Headers = append(r.Headers, batch.HeaderField{Key: pathHeader, Value: path})
	return true
}

func containsWord(text, word []byte) bool {
	for w := range bytes.SplitSeq(text, []byte(" ")) {
		if bytes.Equal(w, word) {
			return true
		}
	}
	return false
}

const (
	// year1971 separates real timestamps from those of a machine that started without a clock.
	year1971  = 365 * 24 * hourMilli
	hourMilli = int64(time.Hour / time.Millisecond)
	// noBound is far from any real timestamp, and from an overflow.
	noBound = math.MaxInt64 / 4
)

// window is the range of timestamps that a target takes, and the replacement for others. All are in
// Unix milliseconds.
type window struct{ earliest, latest, replacement int64 }

// openWindow is the window of a target that has refused nothing.
func openWindow(now int64) window { return window{-noBound, noBound, now} }

// after returns the window at a later time.
func (w window) after(d time.Duration) window {
	ms := d.Milliseconds()
	return window{w.earliest + ms, w.latest + ms, w.replacement + ms}
}

// restamp replaces a timestamp that the target would refuse or expire at once. If this node has no
// clock either, the record gets no timestamp.
func (w window) restamp(r *delivery.Record) bool {
	if r.Timestamp == batch.NoTimestamp || r.Timestamp >= max(w.earliest, year1971) && r.Timestamp <= w.latest {
		return false
	}
	if !slices.ContainsFunc(r.Headers, func(h batch.HeaderField) bool { return h.Key == timestampHeader }) {
		r.Headers = append(r.Headers, batch.HeaderField{Key: timestampHeader, Value: strconv.AppendInt(nil, r.Timestamp, 10)})
	}
	if r.Timestamp = w.replacement; r.Timestamp < year1971 {
		r.Timestamp = batch.NoTimestamp
	}
	return true
}

// guessedWindow returns ever narrower windows, for a target that does not say what it takes.
func guessedWindow(step int, now int64) (w window, ok bool) {
	switch step {
	case 0:
		return window{-noBound, now, now}, true
	case 1:
		return window{now - time.Minute.Milliseconds(), now, now}, true
	case 2:
		return window{noBound, -noBound, -noBound}, true
	}
	return w, false
}

// statedWindow reads the window from the error message of Kafka or cairn. That works even if
// this node's clock is wrong, and the target tells neither its time nor its settings.
func statedWindow(message string, now int64) (w window, ok bool) {
	const date = `(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d)`
	bound := func(pattern string, none int64) int64 {
		m := regexp.MustCompile(pattern).FindStringSubmatch(message)
		if m == nil {
			return none
		}
		ms, err := strconv.ParseInt(m[1]+m[2], 10, 64)
		if t, dateErr := time.Parse(time.DateTime, m[1]+m[2]); dateErr == nil {
			ms, err = t.UnixMilli(), nil
		}
		if err != nil || ms <= 0 || ms >= noBound { // Kafka shows a missing limit as an overflow
			return none
		}
		return ms
	}
	w.earliest = bound(`within \[(-?\d+),|timestamps (?:from|no earlier than) `+date, -noBound)
	w.latest = bound(`within \[-?\d+, ?(-?\d+)\]| to `+date, noBound)
	width := w.latest - w.earliest
	if width == 2*noBound || width <= 0 {
		return w, false
	}
	w.earliest += min(time.Minute.Milliseconds(), width/4) // the batch takes time to arrive
	switch {
	case w.earliest <= now && now <= w.latest:
		w.replacement = now
	case w.latest < noBound: // by default, the limit is one hour ahead of the target's clock
		w.replacement = w.latest - min(hourMilli, width/2)
	default:
		w.replacement = w.earliest + hourMilli
	}
	return w, true
}
