package timefield

import (
	"fmt"
	"slices"
	"strings"
)

// datePart is a day, a month or a year, before its position has told which.
type datePart struct {
	value  int
	digits int // 0 for the name of a month
}

// writtenDate is a date in the order in which it is written.
type writtenDate struct {
	parts  [3]datePart
	dotted bool
}

// recognize parses an optional weekday, a date, and an optional time of day with its zone. The time
// of day may also come first, or before the year as in the output of date(1).
func (p *Parser) recognize(text string) (c civil, _ error) {
	s := scanner{text}
	if s.weekday() {
		s.skip(spaces + ",.")
	}
	var d writtenDate
	var ok bool
	switch n := digitsAt(s.rest); {
	case n >= 8:
		ok = s.compact(&d, &c)
	case s.atClock():
		ok = s.clock(&c) && s.skip(spaces+",") != "" && s.date(&d, &c)
	default:
		ok = s.date(&d, &c) && (s.rest == "" || s.beforeClock() && s.clock(&c))
	}
	if !ok || s.rest != "" {
		return c, p.errUnknown()
	}
	return c, p.arrange(d, &c)
}

func (p *Parser) errUnknown() error {
	return fmt.Errorf("is not a date and time in a known spelling, such as 2026-03-14T08:00:00Z; set %sformat to a pattern such as \"%%d.%%m.%%Y %%H:%%M\"", p.prefix)
}

// compact reads ISO 8601's basic format, with or without the T.
func (s *scanner) compact(d *writtenDate, c *civil) bool {
	for i, digits := range [...]int{4, 2, 2} {
		d.parts[i].digits = digits
		s.number(&d.parts[i].value, digits, digits)
	}
	if s.rest == "" {
		return true
	}
	s.beforeClock()
	return s.clock(c)
}

// date reads three parts and their separators. It reads the time of day if that precedes the year.
func (s *scanner) date(d *writtenDate, c *civil) bool {
	var separators [2]string
	for i := range d.parts {
		part := &d.parts[i]
		if i > 0 {
			if separators[i-1] = strings.TrimSpace(s.skip(spaces + "-/.,年月")); i == 2 && d.parts[0].digits == 0 && s.atClock() {
				return s.clock(c) && s.skip(spaces) != "" && s.fourDigits(part) && s.rest == ""
			}
		}
		if part.digits = digitsAt(s.rest); part.digits == 0 {
			if !s.monthName(&part.value) {
				return false
			}
		} else if part.digits == 3 || part.digits > 4 || !s.number(&part.value, 1, 4) {
			return false
		} else if len(s.word()) == 2 {
			s.accept("st", "nd", "rd", "th")
		}
	}
	s.accept("日")
	d.dotted = separators == [2]string{".", "."}
	named := d.parts[0].digits == 0 || d.parts[1].digits == 0
	return named || separators[0] == separators[1] && separators[0] != "," || separators == [2]string{"年", "月"}
}

func (s *scanner) fourDigits(part *datePart) bool {
	part.digits = 4
	return s.number(&part.value, 4, 4)
}

func (s *scanner) atClock() bool {
	n := digitsAt(s.rest)
	return n > 0 && n <= 2 && strings.HasPrefix(s.rest[n:], ":")
}

// beforeClock reads what separates a date from its time of day.
func (s *scanner) beforeClock() bool {
	if s.beforeDigit("Tt_:") {
		return true
	}
	gap := s.skip(spaces + ",")
	if gap != "" && s.accept("at ", "- ") {
		s.skip(spaces)
	}
	return gap != ""
}

// clock reads a time of day and its zone.
func (s *scanner) clock(c *civil) bool {
	n, seconds := digitsAt(s.rest), false
	if !s.number(&c.hour, 1, 2) {
		return false
	}
	switch after := *s; {
	case n == 4 || n == 6:
		s.number(&c.minute, 2, 2)
		seconds = s.number(&c.second, 2, 2)
	case n > 2:
		return false
	case s.beforeDigit(":"):
		if !s.number(&c.minute, 2, 2) {
			return false
		}
		if seconds = s.beforeDigit(":"); seconds && !s.number(&c.second, 2, 2) {
			return false
		}
	case s.beforeDigit(".-"): // 10.30 could be decimal hours, and 10-05 an hour with an offset
		if seconds = s.number(&c.minute, 2, 2) && s.beforeDigit(after.rest[:1]) && s.number(&c.second, 2, 2); !seconds {
			return false
		}
	default: // an hour alone needs AM or PM
		if after.skip(spaces); !after.half(c) {
			return false
		}
	}
	if seconds && s.beforeDigit(".,") {
		s.fraction(c)
	}
	s.suffix(c, (*scanner).half)
	s.suffix(c, (*scanner).offset)
	s.suffix(c, (*scanner).abbreviation)
	if c.hasOffset { // Java and JavaScript add the zone's name
		if name := strings.TrimLeft(s.rest, spaces); len(name) > 2 && slices.Contains([]string{"[]", "()"}, name[:1]+name[len(name)-1:]) {
			s.rest = ""
		}
	}
	return true
}

// suffix reads an optional part, with the spaces before it.
func (s *scanner) suffix(c *civil, read func(*scanner, *civil) bool) {
	before := s.rest
	if before == "" {
		return
	}
	if s.skip(spaces); !read(s, c) {
		s.rest = before
	}
}

// arrange decides which part of a date is the day, which the month, and which the year.
func (p *Parser) arrange(d writtenDate, c *civil) error {
	order := p.order
	switch first, second := d.parts[0], d.parts[1]; {
	case first.digits == 4:
		order = "ymd"
	case first.digits == 0:
		order = "mdy"
	case second.digits == 0 && order != "ymd", order == "" && d.dotted:
		order = "dmy"
	case order == "":
		return p.errOrder(d)
	}
	if !d.assign(order, c) {
		if p.order != "" {
			return fmt.Errorf("is not a date in the order %s", p.order)
		}
		return p.errUnknown()
	}
	return nil
}

// assign sets the date, and reports whether each part has a form that fits its position.
func (d writtenDate) assign(order string, c *civil) bool {
	part := func(letter byte) datePart { return d.parts[strings.IndexByte(order, letter)] }
	year, month, day := part('y'), part('m'), part('d')
	if c.year, c.month, c.day = year.value, month.value, day.value; year.digits == 2 {
		c.year = fullYear(c.year)
	}
	return year.digits >= 2 && month.digits <= 2 && day.digits >= 1 && day.digits <= 2
}

// errOrder lists the orders in which a date is valid.
func (p *Parser) errOrder(d writtenDate) error {
	var choices []string
	for _, order := range [...]string{"dmy", "mdy", "ymd"} {
		if c := (civil{}); d.assign(order, &c) {
			if _, err := c.wall(); err == nil {
				choices = append(choices, fmt.Sprintf("%s (for %d-%02d-%02d)", order, c.year, c.month, c.day))
			}
		}
	}
	if choices == nil {
		return p.errUnknown()
	}
	return fmt.Errorf("%w; set %sformat to %s", ErrDateOrder, p.prefix, strings.Join(choices, " or "))
}
