package summarize

import (
	"os"
	"strings"
	"time"

	"cairn/engine/format/timefield"
)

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
