package cli

import (
	"strings"
	"time"

	"cairn/engine/format/selection"

	"github.com/spf13/cobra"
)

// This file has the flags with which the commands that read records select them.

// AddUncommitted adds the flag for Uncommitted.
func AddUncommitted(c *cobra.Command) {
	c.Flags().Bool("uncommitted", false, "also read the records of aborted and open transactions; without this flag, a bounded read waits up to 10 s for open transactions, and then fails")
}

// Uncommitted reports whether the command reads with read_uncommitted.
func Uncommitted(c *cobra.Command) bool {
	set, _ := c.Flags().GetBool("uncommitted")
	return set
}

// ParsePosition parses a flag's value in the command's TimeZone, and names that zone if it matters.
func ParsePosition(c *cobra.Command, flag, text string, now time.Time) (selection.Position, error) {
	zone, err := TimeZone(c)
	if err != nil {
		return selection.Position{}, err
	}
	p, ok := selection.Parse(text, now.In(zone))
	switch {
	case !ok:
		return p, Usage("--%s %q, want %s", flag, text, selection.PositionForms)
	case p.Bare && p.Offset >= 1e12 && p.Offset < 1e13:
		return p, AmbiguousPosition(flag, p, "@"+text)
	}
	if elsewhere, _ := selection.Parse(text, now.In(time.FixedZone("", 1))); elsewhere != p {
		NoteZone(c)
	}
	return p, nil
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
