package group

import (
	"time"

	"cairn/platform/clock"
)

// Time is one reading of the monotonic clock and the wall clock, supplied by the coordinator.
type Time struct {
	// Mono is the monotonic time, used for session and rebalance timeouts. It is never zero.
	Mono time.Duration
	// Wall is the wall clock in Unix milliseconds, used for commit timestamps and offset expiry. It
	// may jump.
	Wall int64
	// GraceMs extends the offsets' retention by the steps of the wall clock that do not count as age.
	GraceMs int64
	// Basis, if set, replaces GraceMs, and also ages the timestamps from before a step back.
	Basis *clock.Basis
}

// expired reports whether a timestamp is at least keepMs old.
func (t Time) expired(timestamp, keepMs int64) bool {
	if t.Basis == nil {
		return t.Wall-t.GraceMs-timestamp >= keepMs
	}
	now, keep := clock.Now{Wall: time.UnixMilli(t.Wall), Basis: t.Basis}, clock.Millis(keepMs)
	if timestamp > t.Wall {
		return now.Age(timestamp) > keep
	}
	return t.Wall-now.Grace(keep).Milliseconds()-timestamp >= keepMs
}

// Settings holds a broker's group settings. They may change between calls of Groups.Step.
type Settings struct {
	// SessionMin and SessionMax bound session timeouts (group.min.session.timeout.ms,
	// group.max.session.timeout.ms).
	SessionMin, SessionMax time.Duration
	// InitialDelay is how long an empty group waits for more members
	// (group.initial.rebalance.delay.ms).
	InitialDelay time.Duration
	// MembersMax is how many members a group may have (group.max.size).
	MembersMax int
	// MetadataMax is the maximum length of an offset's metadata, in UTF-16 code units
	// (offset.metadata.max.bytes).
	MetadataMax int
	// ConsumersMax is the maximum size of a consumer-protocol group (group.consumer.max.size).
	// Migrates is the migration policy (group.consumer.migration.policy).
	ConsumersMax int
	Migrates     Migration
	// Consumers returns the settings of a consumer-protocol group. If it is nil, Kafka's defaults
	// apply.
	Consumers func(group string) ConsumerSettings
	// Topics provides the cluster's topics. Nil means that there are none.
	Topics Topics
	// Retention is how long offsets are kept after their group becomes empty
	// (offsets.retention.minutes).
	Retention time.Duration
}

// ConsumerSettings holds the settings of one consumer-protocol group.
type ConsumerSettings struct {
	Session   time.Duration // consumer.session.timeout.ms
	Heartbeat time.Duration // consumer.heartbeat.interval.ms
}

func (s *Settings) consumers(group string) ConsumerSettings {
	if s.Consumers == nil {
		return ConsumerSettings{Session: 45 * time.Second, Heartbeat: 5 * time.Second}
	}
	return s.Consumers(group)
}

// Migration says whether a non-empty group may be upgraded to the consumer protocol, and downgraded
// to the classic protocol.
type Migration struct{ Up, Down bool }

// DefaultSettings returns Kafka's defaults.
func DefaultSettings() Settings {
	return Settings{
		SessionMin: 6 * time.Second, SessionMax: 30 * time.Minute, InitialDelay: 3 * time.Second,
		MembersMax: 1<<31 - 1, ConsumersMax: 1<<31 - 1, Migrates: Migration{true, true}, MetadataMax: 4096, Retention: 7 * 24 * time.Hour,
	}
}

// newMemberJoinTimeout is how long a new member may wait in JoinGroup before it is removed, in case
// its client has gone (GroupCoordinatorConfig CLASSIC_GROUP_NEW_MEMBER_JOIN_TIMEOUT_MS). A live
// client then joins again.
const newMemberJoinTimeout = 5 * time.Minute
