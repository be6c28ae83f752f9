package mosquitto

import (
	"crypto/sha256"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"cairn/engine/api"
)

// expiryTolerance is how far two lifetimes of the same message may differ, in seconds.
const expiryTolerance = 60

// Stored describes the cluster's retained messages, by topic.
type Stored map[string]storedMessage

type storedMessage struct {
	digest   [sha256.Size]byte
	expiry   api.Int64
	imported bool
}

// Add adds one of the cluster's messages.
func (s Stored) Add(m api.MQTTImportMessage) {
	s[m.Topic] = storedMessage{digestOf(m), m.ExpirySeconds, m.Imported}
}

func digestOf(m api.MQTTImportMessage) [sha256.Size]byte {
	m.ExpirySeconds, m.Imported = 0, false
	encoded, _ := json.Marshal(m) // plain data always encodes
	return sha256.Sum256(encoded)
}

// Difference is the result of Copy.Compare.
type Difference struct {
	// Missing are the messages that the cluster lacks, or has in an earlier import's version.
	Missing []api.MQTTImportMessage
	Equal   int
	// Kept are the topics on which a client of the cluster has published another message.
	Kept []string
	// Stale are the topics of an earlier import that Mosquitto no longer has. It is empty unless the
	// copy is complete.
	Stale []string
}

// Compare compares the copy with the cluster's messages at a time. It leaves out expired messages.
func (c *Copy) Compare(stored Stored, now time.Time) (d Difference) {
	rest := maps.Clone(stored)
	for _, m := range c.Messages {
		old, exists := stored[m.Topic]
		delete(rest, m.Topic)
		if m.ExpirySeconds != 0 {
			if m.ExpirySeconds -= api.Int64(now.Sub(c.Taken)/time.Second) + 1; m.ExpirySeconds <= 0 {
				continue
			}
		}
		sameLifetime := (old.expiry == 0) == (m.ExpirySeconds == 0) && max(old.expiry-m.ExpirySeconds, m.ExpirySeconds-old.expiry) <= expiryTolerance
		switch {
		case exists && old.digest == digestOf(m) && sameLifetime:
			d.Equal++
		case exists && !old.imported:
			d.Kept = append(d.Kept, m.Topic)
		default:
			d.Missing = append(d.Missing, m)
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(rest)) {
		if rest[topic].imported && c.Proof != "" {
			d.Stale = append(d.Stale, topic)
		}
	}
	return d
}
