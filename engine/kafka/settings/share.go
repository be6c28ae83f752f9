package settings

import (
	"strconv"
	"strings"
	"time"
)

// The settings for dead letters (KIP-1191): one of the broker, one of a topic, and two of a group.
const (
	DeadLetterPrefix  = "errors.deadletterqueue.topic.name.prefix"
	DeadLettersEnable = "errors.deadletterqueue.group.enable"
	DeadLetterTopic   = "errors.deadletterqueue.topic.name"
	DeadLetterCopy    = "errors.deadletterqueue.copy.record.enable"
)

// ShareProgressTimeout is the group setting for how long records may wait without progress.
const ShareProgressTimeout = "cairn.share.progress.timeout.ms"

// ShareGroup holds the effective settings of a share group.
type ShareGroup struct {
	Session         time.Duration // share.session.timeout.ms
	Heartbeat       time.Duration // share.heartbeat.interval.ms
	Lock            time.Duration // share.record.lock.duration.ms
	MembersMax      int           // group.share.max.size
	DeliveriesMax   int           // share.delivery.count.limit
	LocksMax        int           // share.partition.max.record.locks
	Renew           bool          // share.renew.acknowledge.enable
	ReadCommitted   bool          // share.isolation.level
	Earliest        bool          // share.auto.offset.reset=earliest
	Lookback        time.Duration // share.auto.offset.reset=by_duration, or else 0
	DeadLetterTopic string        // errors.deadletterqueue.topic.name
	CopyRecords     bool          // errors.deadletterqueue.copy.record.enable
	ProgressTimeout time.Duration // cairn.share.progress.timeout.ms; 0 means no limit
}

// ShareGroup returns the settings of a share group with the given overrides, which may be nil.
func (b *Broker) ShareGroup(overrides map[string]string) *ShareGroup {
	get := func(name string) parsed { return b.groupValue(overrides, name) }
	ms := func(name string) time.Duration { return milliseconds(get(name).number) }
	reset := get("share.auto.offset.reset").text
	return &ShareGroup{
		Session: ms("share.session.timeout.ms"), Heartbeat: ms("share.heartbeat.interval.ms"), Lock: ms("share.record.lock.duration.ms"),
		MembersMax: int(b.Int("group.share.max.size")), DeliveriesMax: int(get("share.delivery.count.limit").number),
		LocksMax: int(get("share.partition.max.record.locks").number), Renew: get("share.renew.acknowledge.enable").truth,
		ReadCommitted: get("share.isolation.level").text == "read_committed", Earliest: reset == "earliest", Lookback: lookback(reset),
		DeadLetterTopic: get(DeadLetterTopic).text, CopyRecords: get(DeadLetterCopy).truth, ProgressTimeout: ms(ShareProgressTimeout),
	}
}

// groupValue returns a group's override, or else the broker's setting, or else the default.
func (b *Broker) groupValue(overrides map[string]string, name string) parsed {
	d := groupDefinitions[name]
	if v, ok := overrides[name]; ok {
		if p, err := d.accept(v); err == nil {
			return p
		}
	}
	if len(d.Synonyms) > 0 {
		return b.value(d.Synonyms[0])
	}
	p, _ := d.parse(d.Default)
	return p
}

// lookback returns the duration in an offset reset strategy, up to a century, or 0 if it has none.
func lookback(strategy string) time.Duration {
	_, text, _ := strings.Cut(strategy, ":")
	m := durationPattern.FindStringSubmatch(text)
	if m == nil {
		return 0
	}
	number := func(field string) float64 {
		n, _ := strconv.ParseFloat(strings.TrimRight(field, "DHMSdhms"), 64) // 0 for an absent field
		return n
	}
	seconds := ((number(m[1])*24+number(m[3]))*60+number(m[4]))*60 + number(m[5])
	return time.Duration(min(seconds, 100*365*24*3600) * float64(time.Second))
}
