package recordfile

import (
	"cmp"
	"net/netip"
	"strings"
	"unicode/utf8"
)

// parseNumber converts a number as a spreadsheet writes it to JSON. It keeps every digit, because
// it never converts to floating point. The decimal separator is '.' or ','. The other of those two,
// an apostrophe or a space may separate thousands.
func parseNumber(cell string, decimal rune) (number string, ok bool) {
	switch shapeOf(cell, decimal) {
	case notANumber:
		return "", false
	case jsonNumber:
		return cell, true
	}
	return convertNumber(cell, decimal)
}

// shape is what a quick look at a cell reveals.
type shape int

const (
	possibleNumber shape = iota
	notANumber
	jsonNumber // needs no conversion
)

// shapeOf decides the common cases of parseNumber in one pass.
func shapeOf(cell string, decimal rune) shape {
	digits, points, others := strings.TrimPrefix(cell, "-"), 0, 0
	for i := range len(digits) {
		switch c := digits[i]; {
		case c >= '0' && c <= '9':
		case c == '.':
			points++
		case c >= utf8.RuneSelf, c == ',', c == '\'', c == ' ', c == '+', c == '-', c == 'e', c == 'E':
			others++
		default:
			return notANumber
		}
	}
	switch {
	case others == 0 && points == 1 && decimal != '.' && len(digits)-strings.IndexByte(digits, '.') != len(".000"):
		return notANumber // the point can only separate thousands
	case others > 0, digits == "", points > 1, points == 1 && decimal != '.':
	case digits[0] == '.', digits[len(digits)-1] == '.':
	case digits[0] != '0', len(digits) == 1, digits[1] == '.':
		return jsonNumber
	}
	return possibleNumber
}

// convertNumber is parseNumber for any cell.
func convertNumber(cell string, decimal rune) (number string, ok bool) {
	sign, rest := "", cell
	switch first, size := utf8.DecodeRuneInString(cell); first {
	case '-', '−':
		sign, rest = "-", cell[size:]
	case '+':
		rest = cell[size:]
	}
	exponent := ""
	if i := strings.IndexAny(rest, "eE"); i >= 0 {
		rest, exponent = rest[:i], rest[i:]
		if digits := exponent[1:]; !isDigits(digits) && !(len(digits) > 1 && strings.Contains("+-", digits[:1]) && isDigits(digits[1:])) {
			return "", false
		}
	}
	whole, fraction, hasFraction := strings.Cut(rest, string(decimal))
	if hasFraction && !isDigits(fraction) {
		return "", false
	}
	if whole == "" && hasFraction {
		whole = "0"
	}
	if !isDigits(whole) {
		if whole, ok = joinThousands(whole, hasFraction); !ok {
			return "", false
		}
	}
	if len(whole) > 1 && whole[0] == '0' {
		// Instruments pad their readings, as in +021.5. Without the sign, 01.02 may be a date or a code.
		if signed := strings.TrimLeft(cell, "+-−") != cell; !signed || !hasFraction {
			return "", false
		}
		whole = cmp.Or(strings.TrimLeft(whole, "0"), "0")
	}
	if hasFraction {
		return sign + whole + "." + fraction + exponent, true
	}
	return sign + whole + exponent, true
}

// joinThousands removes the thousands separators from the whole part of a number. It does not
// accept text that is more likely an IP address or, with plain spaces, a telephone number.
func joinThousands(whole string, hasFraction bool) (string, bool) {
	i := strings.IndexAny(whole, ".,'’ \u00a0\u202f")
	if i < 1 || i > 3 || !isDigits(whole[:i]) || whole[0] == '0' {
		return "", false
	}
	separator, _ := utf8.DecodeRuneInString(whole[i:])
	if !hasFraction && (separator == ' ' || separator == '.' && isIPAddress(whole)) {
		return "", false
	}
	groups := strings.Split(whole, string(separator))
	for _, group := range groups[1:] {
		if len(group) != 3 || !isDigits(group) {
			return "", false
		}
	}
	return strings.Join(groups, ""), true
}

func isIPAddress(text string) bool {
	_, err := netip.ParseAddr(text)
	return err == nil
}

// isCode reports whether a cell is an identifier that only looks like a number: digits with a
// leading zero, or an international telephone number.
func isCode(cell string) bool {
	return len(cell) > 1 && cell[0] == '0' && isDigits(cell) || len(cell) > 8 && cell[0] == '+' && isDigits(cell[1:])
}

func isDigits(s string) bool {
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return false
		}
	}
	return s != ""
}
