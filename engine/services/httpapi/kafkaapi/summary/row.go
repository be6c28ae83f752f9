package summary

import "math"

// The values that a row keeps as they were read.
const (
	lowest = iota
	highest
	first
	last
	keptValues
)

// row accumulates the values of one series in one interval. It is compact and has no pointers,
// because a small node holds 250,000 of them. A row whose numbers do not fit has a wideRow instead.
type row struct {
	start               int64 // of the interval
	firstTime, lastTime int64
	coefficients        [keptValues]int64
	sum                 int128 // for a wide row, sum.low is the index of its wideRow
	series              uint32
	count               uint32
	exponents           [keptValues]int8
	sumExponent         int8
	wide                bool
}

// wideRow holds the figures of a row, whatever their size.
type wideRow struct {
	count int64
	kept  [keptValues]number
	sum   number
}

// add adds a value to a row that is not wide. It changes nothing and returns false if a number
// would not fit. Of values with equal times, the one that is added first stays first.
func (r *row) add(v number, time int64) bool {
	exponent := int8(v.exponent)
	if v.large != nil || int(exponent) != v.exponent || r.count == math.MaxUint32 {
		return false
	}
	if r.count == 0 {
		r.sumExponent = exponent
	}
	sumExponent := min(r.sumExponent, exponent)
	sum, sumFits := r.sum.shifted(int(r.sumExponent) - int(sumExponent))
	term, termFits := int128Of(v.small).shifted(int(exponent) - int(sumExponent))
	sum, fits := sum.plus(term)
	if !sumFits || !termFits || !fits {
		return false
	}
	replaces := [keptValues]bool{
		lowest:  compareSmall(v.small, exponent, r.coefficients[lowest], r.exponents[lowest]) < 0,
		highest: compareSmall(v.small, exponent, r.coefficients[highest], r.exponents[highest]) > 0,
	}
	replaces[first], replaces[last] = r.observe(time)
	for i, replace := range replaces {
		if replace || r.count == 0 {
			r.coefficients[i], r.exponents[i] = v.small, exponent
		}
	}
	r.count, r.sum, r.sumExponent = r.count+1, sum, sumExponent
	return true
}

// observe records the time of a value, and reports whether that value is now the first and the
// last.
func (r *row) observe(time int64) (isFirst, isLast bool) {
	isFirst, isLast = time < r.firstTime, time >= r.lastTime
	r.firstTime, r.lastTime = min(r.firstTime, time), max(r.lastTime, time)
	return isFirst, isLast
}

// widened returns the figures of a row that is not wide.
func (r *row) widened() wideRow {
	w := wideRow{count: int64(r.count), sum: r.sum.number(int(r.sumExponent))}
	for i := range w.kept {
		w.kept[i] = number{small: r.coefficients[i], exponent: int(r.exponents[i])}
	}
	return w
}

// add is like row.add. The times stay in r.
func (w *wideRow) add(r *row, v number, time int64) {
	replaces := [keptValues]bool{lowest: v.compare(w.kept[lowest]) < 0, highest: v.compare(w.kept[highest]) > 0}
	replaces[first], replaces[last] = r.observe(time)
	for i, replace := range replaces {
		if replace || w.count == 0 {
			w.kept[i] = v
		}
	}
	if w.count == 0 {
		w.sum = v
	} else {
		w.sum = w.sum.plus(v)
	}
	w.count++
}

// mean returns the mean with 17 significant digits, which tell any two float64 apart. It has more
// if the minimum or the maximum has more, so it is always between them.
func (w *wideRow) mean() number {
	if w.count == 1 {
		return w.sum
	}
	return w.sum.dividedBy(w.count, max(17, w.kept[lowest].significantDigits(), w.kept[highest].significantDigits()))
}

// bytes returns the memory that the wide row takes.
func (w *wideRow) bytes() int64 {
	n := 144 + w.sum.bytes()
	for _, v := range w.kept {
		n += v.bytes()
	}
	return n
}
