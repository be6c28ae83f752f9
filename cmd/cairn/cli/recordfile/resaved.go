package recordfile

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"cairn/engine/format/recordfmt"
	"cairn/platform/lazy"
)

// isResaved reports whether a cell has a text as an export has escaped it, or as a spreadsheet has
// saved it. In doubt it has not, because a refusal loses nothing.
func isResaved(cell, stored string) bool {
	return sameText(cell, stored) || sameNumber(cell, stored) || sameMoment(cell, stored)
}

// booleans has the words of common spreadsheet languages for JSON's booleans.
var booleans = map[string][]string{
	"true":  {"true", "wahr", "vrai", "verdadero", "verdadeiro", "vero", "waar"},
	"false": {"false", "falsch", "faux", "falso", "onwaar"},
}

func sameText(cell, stored string) bool {
	bare := func(text string) string {
		return strings.Map(func(r rune) rune {
			if r == '\'' || unicode.IsSpace(r) {
				return -1
			}
			return r
		}, strings.ReplaceAll(text, hiddenCR, ""))
	}
	return bare(cell) == bare(stored) || cell == recordfmt.Cell([]byte(stored)) ||
		slices.Contains(booleans[strings.ToLower(stored)], strings.ToLower(cell))
}

// sameNumber reports whether a cell has the stored number, rounded to the digits of the cell or to 15.
func sameNumber(cell, stored string) bool {
	if strings.HasSuffix(cell, "%") != strings.HasSuffix(stored, "%") {
		return false
	}
	cell, stored = strings.TrimRight(cell, "% "), strings.TrimRight(stored, "% ")
	digits, exponent, _ := strings.Cut(strings.ToLower(cell), "e")
	place, _ := strconv.Atoi(exponent) // of the last digit
	if i := strings.LastIndexAny(digits, ".,"); i >= 0 {
		place -= len(digits) - i - 1
	}
	number := sheetNumber(stored)
	return math.Abs(sheetNumber(cell)-number) <= math.Pow10(place)/2+math.Abs(number)*1e-14 // false for NaN
}

// sheetNumber returns the number that a spreadsheet reads in a text, or NaN.
func sheetNumber(text string) float64 {
	if strings.HasPrefix(text, "(") && strings.HasSuffix(text, ")") {
		text = "-" + text[1:len(text)-1]
	}
	if number := plainNumber(text); !math.IsNaN(number) {
		return number
	}
	return groupedNumber(text, 0)
}

var (
	// sheetClock matches a time of day at the end of a text: hours, minutes, seconds, their fraction,
	// AM or PM, and a zone.
	sheetClock = lazy.Regexp(`(?:^|[ T]+)(\d\d?):(\d\d)(?::(\d\d)([.,]\d+)?)? ?([AP]M)? ?(Z|[-+]\d\d:?\d\d)?$`)
	// sheetLap matches the minutes and seconds that Excel keeps of a time with a fraction.
	sheetLap = lazy.Regexp(`^(\d\d):(\d\d[.,]\d)$`)
	// sheetDate matches two or three parts, of which one may be the name of a month.
	sheetDate = lazy.Regexp(`^(\d{1,4}|\pL+)[-./ ]+(\d{1,4}|\pL+)(?:[-./, ]+(\d{1,4}))?\.?$`)
)

// monthPrefixes has the beginnings of each month's names, in the languages of booleans.
var monthPrefixes = [12]string{
	"jan ene gen", "feb fev fév", "mar mär mrz mrt maa", "apr avr abr", "may mai mag mei", "jun juin giu",
	"jul juil lug", "aug aoû ago", "sep set", "oct okt out ott", "nov", "dec dez déc dic",
}

// sameMoment reports whether a cell has the stored date or time in another format.
func sameMoment(cell, stored string) bool {
	cellDate, got := cutClock(cell)
	storedDate, want := cutClock(stored)
	if lap := sheetLap().FindStringSubmatch(cell); lap != nil {
		return want.unit < 1 && math.Abs(plainNumber(lap[1])*60+plainNumber(lap[2])-math.Mod(want.seconds, 3600)) < 0.1
	}
	dropped := (want.seconds - got.seconds) / got.unit // the last digit may be truncated or rounded
	if got.zone != want.zone || dropped < -0.5 || dropped > 0.9999 {
		return false
	}
	return cellDate == storedDate || sameDate(cellDate, storedDate, true) || sameDate(cellDate, storedDate, false)
}

// clockTime is a time of day. unit is the number of seconds that its last digit stands for.
type clockTime struct {
	seconds, unit float64
	zone          string
}

// cutClock returns what precedes the time of day in a text. A text without one is at midnight.
func cutClock(text string) (date string, _ clockTime) {
	m := sheetClock().FindStringSubmatch(text)
	if m == nil {
		return text, clockTime{unit: 1}
	}
	hours := plainNumber(m[1])
	switch m[5] {
	case "AM":
		hours = math.Mod(hours, 12)
	case "PM":
		hours = math.Mod(hours, 12) + 12
	}
	c := clockTime{hours*3600 + plainNumber(m[2])*60, 60, strings.NewReplacer("Z", "+0000", ":", "").Replace(m[6])}
	if m[3] != "" {
		c.seconds += plainNumber(m[3] + m[4])
		c.unit = math.Pow10(-max(len(m[4])-1, 0))
	}
	return strings.TrimSuffix(text, m[0]), c
}

// sameDate reports whether a spreadsheet with the given order of day and month can have written a
// cell for the stored text.
func sameDate(cell, stored string, dayFirst bool) bool {
	got, want := readDate(cell, dayFirst), readDate(stored, dayFirst)
	switch {
	case want.month < 1 || want.month > 12 || got.month != want.month:
		return false
	case got.year == "" || got.day == 0: // as in 2-Jan or Mar-26; without a name, it would be no date
		return got.named && (got.sameDay(want) || got.sameYear(want))
	}
	return len(got.year) > 1 && got.day == max(want.day, 1) && (want.year == "" || got.sameYear(want))
}

// partialDate is a date that may lack its year or its day.
type partialDate struct {
	year       string // as written
	month, day int
	named      bool // the month
}

func (d partialDate) sameDay(stored partialDate) bool { return d.day != 0 && d.day == stored.day }

// sameYear takes the day of a date without a year for a year of two digits, if stored has no day.
func (d partialDate) sameYear(stored partialDate) bool {
	got, _ := strconv.Atoi(d.year)
	want, _ := strconv.Atoi(stored.year)
	if (d.year == "" || d.day == 0) && stored.day != 0 {
		return false
	}
	if d.year == "" {
		got = d.day
	}
	return got == want || (min(got, want) < 100 && got%100 == want%100)
}

// readDate returns a date with the month 0 if a text is none.
func readDate(text string, dayFirst bool) (d partialDate) {
	m := sheetDate().FindStringSubmatch(text)
	if m == nil || len(m[3]) == 3 || (len(m[2]) == 3 && isDigits(m[2])) {
		return d
	}
	day, month := m[1], m[2]
	d.year = m[3]
	switch {
	case len(day) == 4 && isDigits(day):
		d.year, day = m[1], m[3]
	case !isDigits(month):
	case !isDigits(day) || !dayFirst:
		day, month = month, day
	}
	d.day, _ = strconv.Atoi(day)
	if d.day > 31 && d.year == "" {
		d.year, d.day = day, 0
	}
	d.month, _ = strconv.Atoi(month)
	for i, prefixes := range monthPrefixes {
		if slices.ContainsFunc(strings.Fields(prefixes), func(p string) bool { return strings.HasPrefix(strings.ToLower(month), p) }) {
			d.month, d.named = i+1, true
		}
	}
	return d
}
