// Package fleet has the rules of fleet health that sites, the command line and a central node share.
// It uses only the Kafka protocol, so the centre may be any Kafka cluster.
//
// Each site writes an [api.FleetReport] as JSON to partition 0 of its own topic, without compression.
// ACLs cannot protect keys, so the topic identifies the site, and nothing in a report does. A site's
// clock may be wrong, so the time of a report is the broker's LogAppendTime.
//
// The package starts no goroutine and reads no clock.
package fleet

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// TopicPrefix and UserPrefix are followed by a site's name.
const (
	TopicPrefix = "_fleet.status."
	UserPrefix  = "fleet-"
)

// The time between two reports. The default is below the time after which idle connections close,
// because a login costs as much as several reports.
const (
	IntervalDefault = 2 * time.Minute
	IntervalMin     = time.Second
	IntervalMax     = time.Hour
)

const (
	// ReportBytesMax limits an encoded report.
	ReportBytesMax = 4 << 10
	// SilenceMax limits the tolerated silence of a site.
	SilenceMax = 366 * 24 * time.Hour
	// MissedMax is the number of intervals without a report after which a site is silent.
	MissedMax = 3

	BatchBytesMax = ReportBytesMax + 1<<10
	nameBytesMax  = 64
)

// SilenceSetting in the table [fleet] is how long the site may be silent without a finding.
const SilenceSetting = "tolerated.silence"

// Servers is the value of bootstrap.servers with which an uplink or a downlink uses the address and
// the login of [fleet].
const Servers = "fleet"

// CheckName returns an error unless a site may have this name.
func CheckName(site string) error {
	if !isName(site) {
		return fmt.Errorf("%.80q is not a site name: use 1 to %d letters, digits, '.', '_' and '-', and begin with a letter or digit", site, nameBytesMax)
	}
	return nil
}

// SiteOf returns the site that reports to a topic.
func SiteOf(topic string) (site string, ok bool) {
	site, ok = strings.CutPrefix(topic, TopicPrefix)
	return site, ok && isName(site)
}

// TopicSettings returns the settings of a site's topic. Retention by size alone keeps the last report
// forever. Compaction would too, but would let a site fill the centre's disk with distinct keys.
func TopicSettings() map[string]string {
	return map[string]string{
		"message.timestamp.type": "LogAppendTime", "compression.type": "producer", "max.message.bytes": strconv.Itoa(BatchBytesMax),
		"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "65536", "segment.bytes": "1048576",
	}
}

func isName(s string) bool {
	for i, r := range s {
		alphanumeric := 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9'
		if !alphanumeric && (i == 0 || !strings.ContainsRune("._-", r)) {
			return false
		}
	}
	return s != "" && len(s) <= nameBytesMax
}
