package summarize

import (
	"fmt"
	"net/url"
	"os"
	"strings"
	"time"

	"cairn/engine/api/quantity"
	"cairn/engine/api/timefield"
)

// zoneNote returns a note if the node has read a bound in UTC that other commands read as a different
// time, in the zone of now.
func zoneNote(query url.Values, now time.Time) string {
	if query.Get("time_zone") != "" {
		return ""
	}
	for _, name := range []string{"from", "to"} {
		text := query.Get(parameters[name])
		local, err := quantity.Time(text, now)
		if utc, _ := quantity.Time(text, now.UTC()); err == nil && !local.Equal(utc) {
			return fmt.Sprintf("--%s %q was read as UTC, which is %s here; add --time-zone local for this machine's zone, as in consume and logs",
				name, text, utc.In(now.Location()).Format("2006-01-02 15:04 MST"))
		}
	}
	return ""
}

// localZoneName returns the name of this machine's zone, which the node needs to follow its rules.
func localZoneName() (name string, ok bool) {
	name, ok = os.LookupEnv("TZ")
	if !ok {
		name = "/etc/localtime"
	}
	name = strings.TrimPrefix(name, ":")
	if target, err := os.Readlink(name); err == nil && strings.HasPrefix(name, "/") {
		name = target
	}
	if _, after, found := strings.Cut(name, "zoneinfo/"); found {
		name = after
	}
	// LoadZone also accepts UTC+3, which has the opposite sign in TZ.
	if _, err := time.LoadLocation(name); err == nil {
		if _, err := timefield.LoadZone(name); err == nil {
			return name, true
		}
	}
	return "UTC", isUTC(time.Local)
}

func isUTC(zone *time.Location) bool {
	now := time.Now().In(zone)
	_, offset := now.Zone()
	_, change := now.ZoneBounds()
	return offset == 0 && change.IsZero()
}
