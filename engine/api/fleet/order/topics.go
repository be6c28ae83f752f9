package order

import "strconv"

// The topics at the centre. A site's name follows each prefix. Only partition 0 is used, without
// compression.
const (
	TopicPrefix = "_fleet.orders."
	ReplyPrefix = "_fleet.replies."
	BlobTopic   = "_fleet.blobs"
	// SitesTopic has the owner's own records, which no site reads. No site's name begins with '_', and
	// an owner's ACL for TopicPrefix covers it.
	SitesTopic = TopicPrefix + "_sites"
)

// TopicSettings returns the settings of a site's topic of orders. A site reads all of it after a
// restart, so its segments are small.
func TopicSettings() map[string]string {
	return settingsOf(BytesMax, map[string]string{"cleanup.policy": "compact", "segment.bytes": "1048576", "segment.ms": "86400000", "message.timestamp.type": "LogAppendTime"})
}

// ReplySettings returns the settings of a site's topic of replies.
func ReplySettings() map[string]string {
	return settingsOf(partBytes, map[string]string{
		"cleanup.policy": "delete", "segment.bytes": "1048576", "retention.bytes": "2097152", "retention.ms": "86400000", "message.timestamp.type": "LogAppendTime",
	})
}

// BlobSettings returns the settings of BlobTopic. Blobs do not expire, because a site may be offline
// for months.
func BlobSettings() map[string]string {
	return settingsOf(ChunkBytes, map[string]string{"cleanup.policy": "delete", "segment.bytes": "67108864", "retention.bytes": "1073741824", "retention.ms": "-1"})
}

func settingsOf(valueBytesMax int, settings map[string]string) map[string]string {
	settings["compression.type"], settings["max.message.bytes"] = "producer", strconv.Itoa(valueBytesMax+1<<10)
	return settings
}
