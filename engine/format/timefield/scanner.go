package timefield

import (
	"strings"
	"unicode"
)

// spaces includes the no-break spaces that some locales put before AM and PM.
const spaces = " \t\u00a0\u202f"

// monthNames has each month in English, German, French and Spanish.
var monthNames = [12]string{
	"january januar jänner janvier enero", "february februar février febrero", "march märz mrz mars marzo", "april avril abril",
	"may mai mayo", "june juni juin junio", "july juli juillet julio", "august août agosto", "september septembre septiembre",
	"october oktober octobre octubre", "november novembre noviembre", "december dezember décembre diciembre",
}

const weekdayNames = "monday tuesday wednesday thursday friday saturday sunday"

// scanner reads the parts of a time. A method that returns false has consumed nothing.
type scanner struct{ rest string }

func digitsAt(text string) (n int) {
	for n < len(text) && text[n] >= '0' && text[n] <= '9' {
		n++
	}
	return n
}

// number reads as many digits as there are, up to a maximum.
func (s *scanner) number(into *int, digitsMin, digitsMax int) bool {
	n := min(digitsAt(s.rest), digitsMax)
	if n < digitsMin {
		return false
	}
	*into = 0
	for _, digit := range []byte(s.rest[:n]) {
		*into = *into*10 + int(digit-'0')
	}
	s.rest = s.rest[n:]
	return true
}

// accept reads the first of the texts that follows, in any case.
func (s *scanner) accept(texts ...string) bool {
	for _, text := range texts {
		if len(s.rest) >= len(text) && strings.EqualFold(s.rest[:len(text)], text) {
			s.rest = s.rest[len(text):]
			return true
		}
	}
	return false
}

// skip reads any number of the characters, which are not digits, and returns them.
func (s *scanner) skip(characters string) string {
	if s.rest == "" || digitsAt(s.rest) > 0 { // TrimLeft is slow with characters outside ASCII
		return ""
	}
	all := s.rest
	s.rest = strings.TrimLeft(all, characters)
	return all[:len(all)-len(s.rest)]
}

// beforeDigit reads one of the characters if a digit follows it.
func (s *scanner) beforeDigit(characters string) bool {
	if s.rest == "" || strings.IndexByte(characters, s.rest[0]) < 0 || digitsAt(s.rest[1:]) == 0 {
		return false
	}
	s.rest = s.rest[1:]
	return true
}

// word returns the letters that follow, without reading them.
func (s *scanner) word() string {
	return s.rest[:len(s.rest)-len(strings.TrimLeftFunc(s.rest, unicode.IsLetter))]
}

// abbreviates reports whether a word is at least three letters of the start of one of the names.
func abbreviates(word, names string) bool {
	if len(word) < 3 {
		return false
	}
	word = strings.ToLower(word)
	for name := range strings.SplitSeq(names, " ") {
		if strings.HasPrefix(name, word) {
			return true
		}
	}
	return false
}

func (s *scanner) monthName(into *int) bool {
	word, found := s.word(), 0
	for i, names := range monthNames {
		if abbreviates(word, names) {
			if found > 0 {
				return false
			}
			found = i + 1
		}
	}
	if found > 0 {
		*into, s.rest = found, s.rest[len(word):]
	}
	return found > 0
}

func (s *scanner) weekday() bool {
	word := s.word()
	return abbreviates(word, weekdayNames) && s.accept(word)
}

// fraction reads the digits of a fraction of a second.
func (s *scanner) fraction(c *civil) bool {
	n := digitsAt(s.rest)
	if !s.number(&c.milli, 1, 3) {
		return false
	}
	for ; n < 3; n++ {
		c.milli *= 10
	}
	if finer := strings.TrimRight(s.rest[:n-3], "0"); len(finer) > 6 {
		c.nano = -1
	} else if finer != "" {
		(&scanner{finer + "00000"}).number(&c.nano, 6, 6)
	}
	s.rest = s.rest[n-3:]
	return true
}

// half reads AM or PM.
func (s *scanner) half(c *civil) bool {
	switch word := s.word(); {
	case len(word) > 2: // a zone such as AMT
		return false
	case s.accept("am", "a.m.", "a. m."):
		c.half = 'a'
	case s.accept("pm", "p.m.", "p. m."):
		c.half = 'p'
	default:
		return false
	}
	return true
}

// offset reads Z, UTC, GMT, +01:00, +0100 or +01, or a combination such as GMT+1.
func (s *scanner) offset(c *civil) bool {
	t := *s
	named := len(t.word()) <= 3 && t.accept("UTC", "GMT", "Z") && t.word() == ""
	if !named {
		t = *s
	}
	end, sign := t, 1
	if t.skip(spaces); t.accept("-", "−") {
		sign = -1
	} else if !t.accept("+") {
		if named {
			*s, c.offset, c.hasOffset = end, 0, true
		}
		return named
	}
	var hours, minutes int
	if n := digitsAt(t.rest); n == 3 || !t.number(&hours, 1, 2) || (n > 2 || t.accept(":")) && !t.number(&minutes, 2, 2) || hours > 24 || minutes > 60 {
		return false // these limits are those of package time
	}
	*s, c.offset, c.hasOffset = t, sign*(hours*3600+minutes*60), true
	return true
}

// abbreviation reads the abbreviation of a zone, such as CET.
func (s *scanner) abbreviation(c *civil) bool {
	word := s.word()
	if len(word) < 3 || len(word) > 5 || word != strings.ToUpper(word) {
		return false
	}
	c.abbreviation = word
	return s.accept(word)
}

// fullYear expands a two-digit year as POSIX does.
func fullYear(year int) int {
	if year < 69 {
		return 2000 + year
	}
	return 1900 + year
}
