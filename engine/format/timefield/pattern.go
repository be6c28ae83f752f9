package timefield

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// numericDirectives are the directives that match digits.
const numericDirectives = "YymdjHIMSf"

// expandPattern validates a strftime pattern, and rewrites it with the directives that match knows.
func expandPattern(format string) (string, error) {
	if !strings.Contains(format, "%") || len(format) > textBytesMax {
		return "", fmt.Errorf("%.60q is not a time format; use dmy, mdy, ymd, s, ms, us, ns, excel, or a strftime pattern such as \"%%d.%%m.%%Y %%H:%%M\"", format)
	}
	synonyms := map[byte]string{'F': "%Y-%m-%d", 'T': "%H:%M:%S", 'R': "%H:%M", 'D': "%m/%d/%y", 'e': "%d", 'k': "%H", 'l': "%I", 'B': "%b", 'h': "%b", 'A': "%a", 'P': "%p", 'N': "%f"}
	var pattern, directives string
	for rest := strings.TrimSpace(format); rest != ""; {
		literal, after, found := strings.Cut(rest, "%")
		if pattern += literal; !found {
			break
		}
		if after = strings.TrimLeft(after, "-_:"); after == "" { // flags for padding, and %:z
			return "", fmt.Errorf("%q ends with an incomplete directive", format)
		}
		expanded, ok := synonyms[after[0]]
		if !ok {
			if expanded = "%" + after[:1]; !strings.Contains(numericDirectives+"bapzZ%", after[:1]) {
				return "", fmt.Errorf("%q has the unknown directive %%%.1s; use %%Y %%y %%m %%b %%d %%j %%a %%H %%I %%p %%M %%S %%f %%z %%Z %%F %%T", format, after)
			}
		}
		pattern, directives, rest = pattern+expanded, directives+expanded, after[1:]
	}
	if err := checkDirectives(directives); err != nil {
		return "", fmt.Errorf("%q %w", format, err)
	}
	return pattern, nil
}

// checkDirectives finds the mistakes that would otherwise give wrong times, such as %m for %M.
func checkDirectives(directives string) error {
	count := func(letters string) (n int) {
		for _, letter := range letters {
			n += strings.Count(directives, string(letter))
		}
		return n
	}
	for _, letters := range []string{"Yy", "mbj", "dj", "HI", "M", "S"} {
		if count(letters) > 1 {
			return errors.New("has a part twice; %m is the month, and %M the minute")
		}
	}
	switch {
	case count("Yy") == 0 || count("mbj") == 0 || count("dj") == 0:
		return errors.New("needs a year (%Y or %y), a month (%m or %b) and a day (%d), or a year and its day (%j)")
	case count("I") > count("p"):
		return errors.New("needs %p for AM and PM, or %H for a 24-hour clock")
	}
	return nil
}

// match parses text with a pattern from expandPattern. A space matches any number of spaces.
func (c *civil) match(pattern, text string) bool {
	s, yearDay, afterNumber := scanner{text}, -1, false
	for pattern != "" {
		if pattern[0] != '%' {
			if pattern[0] == ' ' {
				s.skip(spaces)
			} else if s.rest == "" || s.rest[0] != pattern[0] {
				return false
			} else {
				s.rest = s.rest[1:]
			}
			pattern, afterNumber = pattern[1:], false
			continue
		}
		directive, rest := pattern[1], pattern[2:]
		if next, ok := strings.CutPrefix(rest, "%M"); ok && directive == 'H' && !afterNumber && !startsNumeric(next) {
			var hhmm int // data loggers write 00:05 as 5
			if !s.number(&hhmm, 1, 4) {
				return false
			}
			c.hour, c.minute, pattern = hhmm/100, hhmm%100, next
			continue
		}
		if !s.directive(c, directive, &yearDay, afterNumber || startsNumeric(rest)) {
			return false
		}
		if directive == 'S' && !strings.HasPrefix(rest, ".") && !strings.HasPrefix(rest, ",") && s.beforeDigit(".,") {
			s.fraction(c)
		}
		pattern, afterNumber = rest, startsNumeric(pattern)
	}
	if yearDay >= 0 {
		date := time.Date(c.year, 1, yearDay, 0, 0, 0, 0, time.UTC)
		if c.month, c.day = int(date.Month()), date.Day(); date.Year() != c.year {
			return false
		}
	}
	return s.rest == ""
}

func startsNumeric(pattern string) bool {
	return len(pattern) > 1 && pattern[0] == '%' && strings.IndexByte(numericDirectives, pattern[1]) >= 0
}

// directive reads one part. A number needs its leading zeros only if it adjoins another number.
func (s *scanner) directive(c *civil, letter byte, yearDay *int, padded bool) bool {
	number := func(into *int, digits int) bool {
		if padded {
			return s.number(into, digits, digits)
		}
		return s.number(into, 1, digits)
	}
	switch letter {
	case 'Y':
		return s.number(&c.year, 4, 4)
	case 'y':
		ok := s.number(&c.year, 2, 2)
		c.year = fullYear(c.year)
		return ok
	case 'm':
		return number(&c.month, 2)
	case 'b':
		return s.monthName(&c.month)
	case 'd':
		return number(&c.day, 2)
	case 'j':
		return number(yearDay, 3)
	case 'a': // in any language
		return s.word() != "" && s.accept(s.word())
	case 'H', 'I':
		return number(&c.hour, 2)
	case 'M':
		return number(&c.minute, 2)
	case 'S':
		return number(&c.second, 2)
	case 'f':
		return s.fraction(c)
	case 'p':
		return s.half(c)
	case 'z':
		return s.offset(c)
	case 'Z':
		return s.offset(c) || s.abbreviation(c)
	}
	return s.accept("%")
}
