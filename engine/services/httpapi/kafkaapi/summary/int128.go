package summary

import (
	"cmp"
	"math/big"
	"math/bits"
)

// int128 is a signed integer in two's complement. Its operations fail from a magnitude of about
// 2^126, so that no addition can overflow.
type int128 struct {
	high int64
	low  uint64
}

const highMax = 1 << 62

var powersOfTen = [...]uint64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18, 1e19}

func int128Of(n int64) int128 { return int128{n >> 63, uint64(n)} }

func (x int128) negated() int128 {
	low, borrow := bits.Sub64(0, x.low, 0)
	return int128{-x.high - int64(borrow), low}
}

func (x int128) plus(y int128) (_ int128, ok bool) {
	low, carry := bits.Add64(x.low, y.low, 0)
	high := x.high + y.high + int64(carry)
	return int128{high, low}, -highMax < high && high < highMax
}

// shifted returns x × 10^digits.
func (x int128) shifted(digits int) (_ int128, ok bool) {
	if digits > 0 && x.high < 0 {
		x, ok = x.negated().shifted(digits)
		return x.negated(), ok
	}
	for ; digits > 0; digits -= len(powersOfTen) - 1 {
		factor := powersOfTen[min(digits, len(powersOfTen)-1)]
		carried, low := bits.Mul64(x.low, factor)
		overflow, high := bits.Mul64(uint64(x.high), factor)
		high, carry := bits.Add64(high, carried, 0)
		if overflow != 0 || carry != 0 || high >= highMax {
			return int128{}, false
		}
		x = int128{int64(high), low}
	}
	return x, true
}

// number returns x × 10^exponent.
func (x int128) number(exponent int) number {
	if small := int64(x.low); x == int128Of(small) && small != -1<<63 {
		return number{small: small, exponent: exponent}
	}
	large := big.NewInt(x.high)
	return number{large: large.Add(large.Lsh(large, 64), new(big.Int).SetUint64(x.low)), exponent: exponent}
}

// compareSmall compares a × 10^exponentA with b × 10^exponentB.
func compareSmall(a int64, exponentA int8, b int64, exponentB int8) int {
	switch {
	case exponentA == exponentB:
		return cmp.Compare(a, b)
	case exponentA < exponentB:
		return -compareSmall(b, exponentB, a, exponentA)
	}
	x, ok := int128Of(a).shifted(int(exponentA) - int(exponentB))
	if !ok {
		return cmp.Compare(a, 0)
	}
	y := int128Of(b)
	if x.high != y.high {
		return cmp.Compare(x.high, y.high)
	}
	return cmp.Compare(x.low, y.low)
}
