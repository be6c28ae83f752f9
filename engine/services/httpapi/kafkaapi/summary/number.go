package summary

import (
	"bytes"
	"math"
	"math/big"
	"strconv"
)

const (
	// numberBytesMax and exponentMax admit every float64, and bound the digits of a sum.
	numberBytesMax = 400
	exponentMax    = 400
	// zerosMax is the most zeros that are written instead of an exponent.
	zerosMax = 20
)

// number is the decimal number coefficient × 10^exponent. It is immutable.
type number struct {
	small    int64 // the coefficient, unless large is set
	large    *big.Int
	exponent int
}

// parseNumber parses a decimal number. Unlike JSON, it accepts +1, 01, .5 and 5. too.
func parseNumber(text string) (n number, _ reason) {
	mantissa, negative := text, false
	if text != "" && (text[0] == '-' || text[0] == '+') {
		mantissa, negative = text[1:], text[0] == '-'
	}
	whole, rest := cutDigits(mantissa)
	var fraction string
	if rest != "" && rest[0] == '.' {
		fraction, rest = cutDigits(rest[1:])
	}
	if whole == "" && fraction == "" {
		return n, notANumber
	}
	exponent, why := parseExponent(rest)
	if why == accepted && len(text) > numberBytesMax {
		why = outOfRange
	}
	if why != accepted {
		return n, why
	}
	for fraction != "" && fraction[len(fraction)-1] == '0' {
		fraction = fraction[:len(fraction)-1]
	}
	n = coefficientOf(whole, fraction, negative)
	if n.small != 0 || n.large != nil {
		n.exponent = exponent - len(fraction)
	}
	return n, accepted
}

func cutDigits(text string) (digits, rest string) {
	i := skipDigits(text, 0)
	return text[:i], text[i:]
}

// parseExponent parses the end of a number, such as "e-3" or "".
func parseExponent(text string) (int, reason) {
	if text == "" {
		return 0, accepted
	}
	if text[0] != 'e' && text[0] != 'E' {
		return 0, notANumber
	}
	exponent, err := strconv.Atoi(text[1:])
	switch {
	case exponent < -exponentMax || exponent > exponentMax: // also if it overflows an int
		return 0, outOfRange
	case err != nil:
		return 0, notANumber
	}
	return exponent, accepted
}

// coefficientOf returns the integer that has the digits of both strings.
func coefficientOf(whole, fraction string, negative bool) (n number) {
	for _, digits := range [...]string{whole, fraction} {
		for i := range len(digits) {
			if n.small >= math.MaxInt64/10 {
				large, _ := new(big.Int).SetString(whole+fraction, 10) // they are digits
				if negative {
					large.Neg(large)
				}
				return number{large: large}
			}
			n.small = 10*n.small + int64(digits[i]-'0')
		}
	}
	if negative {
		n.small = -n.small
	}
	return n
}

// scaled returns a new coefficient for an exponent that is at most the number's.
func (n number) scaled(exponent int) *big.Int {
	c := big.NewInt(n.small)
	if n.large != nil {
		c.Set(n.large)
	}
	if exponent < n.exponent {
		c.Mul(c, bigPowerOfTen(n.exponent-exponent))
	}
	return c
}

func bigPowerOfTen(n int) *big.Int {
	if n < len(powersOfTen) {
		return new(big.Int).SetUint64(powersOfTen[n])
	}
	return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil)
}

func (n number) compare(m number) int {
	exponent := min(n.exponent, m.exponent)
	return n.scaled(exponent).Cmp(m.scaled(exponent))
}

func (n number) plus(m number) number {
	exponent := min(n.exponent, m.exponent)
	sum := n.scaled(exponent)
	return number{large: sum.Add(sum, m.scaled(exponent)), exponent: exponent}
}

// dividedBy returns the quotient with the given significant digits, rounded half away from zero.
func (n number) dividedBy(count int64, kept int) number {
	const guardDigits = 20 // one more than a count can have
	exponent := n.exponent - max(kept-n.significantDigits(), 0) - guardDigits
	q := n.scaled(exponent)
	sign := q.Sign()
	if sign == 0 {
		return number{}
	}
	q.Quo(q.Abs(q), big.NewInt(count))
	dropped := len(q.Append(nil, 10)) - kept
	unit := bigPowerOfTen(dropped)
	q.Quo(q.Add(q, new(big.Int).Rsh(unit, 1)), unit)
	if sign < 0 {
		q.Neg(q)
	}
	return number{large: q, exponent: exponent + dropped}
}

func (n number) significantDigits() int {
	var buffer [40]byte
	return len(bytes.TrimRight(n.appendDigits(buffer[:0]), "0"))
}

// appendDigits appends the coefficient without its sign.
func (n number) appendDigits(b []byte) []byte {
	if n.large != nil {
		return new(big.Int).Abs(n.large).Append(b, 10)
	}
	return strconv.AppendInt(b, max(n.small, -n.small), 10)
}

// appendTo appends the number in JSON's syntax. Equal numbers give equal text.
func (n number) appendTo(b []byte) []byte {
	var buffer [40]byte
	all := n.appendDigits(buffer[:0])
	digits := bytes.TrimRight(all, "0")
	if len(digits) == 0 {
		return append(b, '0')
	}
	if n.small < 0 || (n.large != nil && n.large.Sign() < 0) {
		b = append(b, '-')
	}
	const zeros = "00000000000000000000" // zerosMax of them
	switch point := len(all) + n.exponent; {
	case point < -zerosMax || point > len(digits)+zerosMax:
		b = append(b, digits[0])
		if len(digits) > 1 {
			b = append(append(b, '.'), digits[1:]...)
		}
		return strconv.AppendInt(append(b, 'e'), int64(point-1), 10)
	case point <= 0:
		return append(append(append(b, "0."...), zeros[:-point]...), digits...)
	case point < len(digits):
		return append(append(append(b, digits[:point]...), '.'), digits[point:]...)
	default:
		return append(append(b, digits...), zeros[:point-len(digits)]...)
	}
}

// bytes returns the memory that the number refers to.
func (n number) bytes() int64 {
	if n.large == nil {
		return 0
	}
	return 32 + 8*int64(cap(n.large.Bits()))
}
