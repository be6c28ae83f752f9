package cli

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"cairn/engine/format/selection"
	"cairn/engine/format/timefield"

	"github.com/spf13/cobra"
)

// This file has the flags with which the commands that read records select them.

// AddTimeZone adds the flag for TimeZone. The text completes "zone of".
func AddTimeZone(c *cobra.Command, of string) {
	c.Flags().String("time-zone", "", "zone of "+of+": a name such as Europe/Berlin, an offset such as +01:00, or local")
}

// TimeZone returns the zone of --time-zone, or nil without that flag.
func TimeZone(c *cobra.Command) (*time.Location, error) {
	name, _ := c.Flags().GetString("time-zone")
	if !c.Flags().Changed("time-zone") {
		return nil, nil
	} else if strings.EqualFold(name, "local") {
		return time.Local, nil
	}
	zone, err := timefield.LoadZone(name)
	if err != nil {
		return nil, Usage("--time-zone %w", err)
	}
	return zone, nil
}

// ParsePosition parses a flag's value in the zone of --time-zone, or else in that of now. Those
// defaults differ between commands, so it says which one applied wherever that matters.
func ParsePosition(c *cobra.Command, flag, text string, now time.Time) (selection.Position, error) {
	zone, err := TimeZone(c)
	if err != nil {
		return selection.Position{}, err
	}
	p, ok := selection.Parse(text, now.In(cmp.Or(zone, now.Location())))
	switch {
	case !ok:
		return p, Usage("--%s %q, want %s", flag, text, selection.PositionForms)
	case p.Bare && p.Offset >= 1e12 && p.Offset < 1e13:
		return p, AmbiguousPosition(flag, p, "@"+text)
	}
	if note := ZoneNote(flag, text, now, time.Local); zone == nil && note != "" {
		Note(c, "%s", note)
	}
	return p, nil
}

// ZoneNote says how a time was read in the zone of now, unless it is the same in UTC and locally.
func ZoneNote(flag, text string, now time.Time, local *time.Location) string {
	inUTC, _ := selection.Parse(text, now.UTC())
	here, _ := selection.Parse(text, now.In(local))
	const layout = "2006-01-02 15:04 MST"
	switch {
	case inUTC == here:
		return ""
	case now.Location() == time.UTC:
		return fmt.Sprintf("--%s %q was read as UTC, which is %s here; add --time-zone local for this machine's zone", flag, text, time.UnixMilli(inUTC.Millis).In(local).Format(layout))
	}
	return fmt.Sprintf("--%s %q was read as local time, which is %s; --time-zone sets the zone", flag, text, time.UnixMilli(here.Millis).UTC().Format(layout))
}

// AmbiguousPosition returns the error for a number that can be an offset or the spelled time.
func AmbiguousPosition(flag string, p selection.Position, spelling string) error {
	return Usage("--%s %d looks like a time, but would be read as an offset: write --%[1]s %[3]s for the time, or --%[1]s offset:%[2]d for the offset", flag, p.Offset, spelling)
}

// ParseBound is ParsePosition for a command that takes no offsets.
func ParseBound(c *cobra.Command, flag, text string, now time.Time) (selection.Position, error) {
	switch p, ok := selection.Parse(text, now); {
	case p.AsTime(now) != "":
		return p, Usage("--%s %q, want a date or a time: write %s", flag, text, p.AsTime(now))
	case !ok || p.Kind == selection.AtOffset:
		return p, Usage("--%s %q, want %s", flag, text, selection.TimeForms)
	}
	return ParsePosition(c, flag, text, now)
}

// AddFilters adds --key and --where.
func AddFilters(c *cobra.Command) {
	c.Flags().String("key", "", "use only the records with this key, or with a key that matches this MQTT filter, such as 'tele/+/SENSOR' or 'tele/pump/#'")
	c.Flags().String("where", "", "use only the records for which this jq expression is true, such as '.temperature > 80'")
}

// KeyOf returns the value of --key.
func KeyOf(c *cobra.Command) (text string, _ selection.Key) {
	text, _ = c.Flags().GetString("key")
	key := selection.ParseKey(text)
	if !key.IsFilter() && strings.Contains(text, "/") && strings.ContainsAny(text, "+#*") {
		Note(c, "--key %q was read as one exact key; in a filter, + is a whole level, and # is the whole last level", text)
	}
	return text, key
}
