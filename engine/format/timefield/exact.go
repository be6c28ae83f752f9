package timefield

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"time"
)

var errFine = errors.New("has digits below a nanosecond")

// exact is a time with all its digits, in the years 1 to 9999.
type exact struct {
	// Time is in the offset that the text states. If local is set, it has the written clock in UTC.
	time.Time
	local bool
}

// parseExact is like parse, but keeps every digit, and leaves a local time unresolved.
func (p *Parser) parseExact(text string) (exact, error) {
	switch {
	case len(text) > textBytesMax:
		return exact{}, errLong
	case p.unit != "", p.pattern == "" && !p.serial && isNumber(text) && !IsCompactDate(text):
		return p.parseUnix(text)
	}
	c, err := p.parseCivil(text)
	if err != nil {
		return exact{}, err
	}
	wall, err := c.wall()
	if c.nano < 0 {
		err = errFine
	}
	at := time.Unix(wall-int64(c.offset), int64(c.milli*1e6+c.nano))
	switch {
	case err != nil:
		return exact{}, err
	case c.hasOffset:
		return exact{Time: at.In(time.FixedZone("", c.offset))}, nil
	case c.abbreviation != "":
		t, err := p.resolve(c)
		return exact{Time: time.UnixMilli(t.Millis).Add(time.Duration(c.nano)).In(p.zone)}, err
	}
	return exact{at.UTC(), true}, nil
}

func (p *Parser) parseUnix(text string) (exact, error) {
	if _, err := p.parse(text); err != nil {
		return exact{}, err
	}
	unit := p.unit
	if unit == "" {
		n, _ := strconv.ParseFloat(text, 64) // parse has checked it
		unit = unitOf(n)
	}
	perUnit, _ := time.ParseDuration("1" + unit)
	nanos, ok := new(big.Rat).SetString(text)
	if !ok || !nanos.Mul(nanos, big.NewRat(int64(perUnit), 1)).IsInt() {
		return exact{}, errFine
	}
	seconds, rest := new(big.Int).DivMod(nanos.Num(), big.NewInt(1e9), new(big.Int))
	if !seconds.IsInt64() || seconds.Int64() < secondsMin || seconds.Int64() > secondsMax {
		return exact{}, errors.New("is not in the years 1 to 9999")
	}
	return exact{Time: time.Unix(seconds.Int64(), rest.Int64()).UTC()}, nil
}

// ParseTimeOfDay parses a time such as 14:30, 14:30:05.25 or 2:30 PM. The result is on 1970-01-01
// in UTC. An error quotes the text.
func ParseTimeOfDay(text string) (time.Time, error) {
	s, c := scanner{strings.TrimSpace(text)}, civil{year: 1970, month: 1, day: 1}
	var err error
	if !s.atClock() || !s.clock(&c) || s.rest != "" || c.hasOffset || c.abbreviation != "" {
		err = errors.New("is not a time of day such as 14:30:05")
	} else if c.nano < 0 {
		err = errFine
	}
	wall, invalid := c.wall()
	if invalid == nil && wall >= 24*60*60 {
		invalid = errors.New("is not before 24:00")
	}
	if err = cmp.Or(err, invalid); err != nil {
		return time.Time{}, fmt.Errorf("%.60q %w", text, err)
	}
	return time.Unix(wall, int64(c.milli*1e6+c.nano)).UTC(), nil
}
