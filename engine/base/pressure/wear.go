package pressure

import (
	"math"
	"time"
)

const (
	day = 24 * time.Hour
	// sampleInterval is the minimum time between two stored samples. At this interval, samplesMax
	// samples span one day.
	sampleInterval = time.Hour
	samplesMax     = 25
	// rewritesMax is the assumed number of times that a flash device can be written in full before
	// it wears out. It matches SSD warranties: for example, 600 TB for WD's 1 TB SN850X. SanDisk's
	// High Endurance SD cards are rated at about 900 full writes. Ordinary SD cards have no
	// published rating.
	rewritesMax = 600
)

// Writes tracks the bytes written to one disk. The zero value is ready to use.
type Writes struct {
	first   uint64   // the counter's value at the first sample
	samples []sample // from the last 24 hours, oldest first
	last    sample
}

type sample struct {
	at      time.Duration // monotonic
	written uint64
}

// Count takes a sample of the kernel's counter of bytes written to the disk. If the counter has
// decreased, the disk was reattached, and tracking starts over.
func (w *Writes) Count(now time.Duration, written uint64) {
	if len(w.samples) == 0 || written < w.last.written {
		*w = Writes{first: written, samples: []sample{{now, written}}}
	}
	w.last = sample{now, written}
	if now-w.samples[len(w.samples)-1].at >= sampleInterval {
		w.samples = append(w.samples, w.last)
		w.samples = w.samples[max(len(w.samples)-samplesMax, 0):]
	}
}

// Bytes returns the bytes written since the first sample.
func (w *Writes) Bytes() uint64 { return w.last.written - w.first }

// PerDay returns the write rate in bytes per day, averaged over the last 24 hours at most. It
// returns 0 during the first hour.
func (w *Writes) PerDay() float64 {
	if len(w.samples) < 2 {
		return 0
	}
	return float64(w.last.written-w.samples[0].written) * float64(day) / float64(w.last.at-w.samples[0].at)
}

// Left estimates the remaining life of a flash device of the given size in bytes, at the write rate
// of the last 24 hours. It returns 0 during the first 24 hours, because a startup or a partition
// reassignment would distort a shorter average.
func (w *Writes) Left(size uint64, usedPercent int) time.Duration {
	left, perDay := float64(size)*rewritesMax*float64(max(100-usedPercent, 0))/100, w.PerDay()
	if len(w.samples) < samplesMax || perDay == 0 {
		return 0
	}
	return time.Duration(min(left/perDay*float64(day), math.MaxInt64/2))
}
