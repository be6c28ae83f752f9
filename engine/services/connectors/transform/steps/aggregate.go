package steps

import (
	"math"
	"strconv"
)

// aggregate summarizes one field in one window. First and last go by the records' time, and by their
// order where the times are equal.
type aggregate struct {
	count               int64
	min, max, sum       float64
	first, last         float64
	firstTime, lastTime int64
}

func (a *aggregate) fields(c *codec) {
	c.integers(&a.count, &a.firstTime, &a.lastTime)
	c.floats(&a.min, &a.max, &a.sum, &a.first, &a.last)
}

func (a *aggregate) add(v float64, t int64) {
	if a.count == 0 {
		*a = aggregate{1, v, v, v, v, v, t, t}
		return
	}
	a.count, a.min, a.max, a.sum = a.count+1, min(a.min, v), max(a.max, v), a.sum+v
	if t < a.firstTime {
		a.first, a.firstTime = v, t
	}
	if t >= a.lastTime {
		a.last, a.lastTime = v, t
	}
}

func (a *aggregate) appendJSON(out []byte) []byte {
	if a.count == 0 {
		return append(out, `{"count":0,"min":null,"max":null,"sum":0,"mean":null,"first":null,"last":null}`...)
	}
	out = strconv.AppendInt(append(out, `{"count":`...), a.count, 10)
	out = appendNumber(append(out, `,"min":`...), a.min)
	out = appendNumber(append(out, `,"max":`...), a.max)
	out = appendNumber(append(out, `,"sum":`...), a.sum)
	out = appendNumber(append(out, `,"mean":`...), a.sum/float64(a.count))
	out = appendNumber(append(out, `,"first":`...), a.first)
	out = appendNumber(append(out, `,"last":`...), a.last)
	return append(out, '}')
}

// appendNumber appends a number as JSON, or null if it is not finite.
func appendNumber(out []byte, v float64) []byte {
	switch size := math.Abs(v); {
	case math.IsNaN(v) || math.IsInf(v, 0):
		return append(out, "null"...)
	case size != 0 && size < 1e-6 || size >= 1e21:
		return strconv.AppendFloat(out, v, 'e', -1, 64)
	}
	return strconv.AppendFloat(out, v, 'f', -1, 64)
}
