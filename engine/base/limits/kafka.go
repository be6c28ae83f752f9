package limits

import (
	"fmt"
	"time"
)

// Kafka holds the limits of the Kafka listeners.
type Kafka struct {
	// FrameBytesMax is the maximum request size (socket.request.max.bytes). A larger request closes
	// the connection before any memory is allocated for it.
	FrameBytesMax int
	// ControlFrameBytesMax is the maximum size of any request other than Produce. It is lower than
	// FrameBytesMax because handling such a request can take many times the request's size in
	// memory.
	ControlFrameBytesMax int
	// ProducePartitionsMax is the maximum number of partitions in one Produce request.
	ProducePartitionsMax int
	// FrameBytesBeforeLoginMax is the maximum request size on a connection that has not
	// authenticated yet (sasl.server.max.receive.size).
	FrameBytesBeforeLoginMax int
	// ConnectionsMax is the maximum number of connections across all listeners (max.connections).
	// Further connections are closed immediately.
	ConnectionsMax int
	// ConnectionsPerAddressMax is the maximum number of connections from one client address
	// (max.connections.per.ip).
	ConnectionsPerAddressMax int
	// RequestBytesMax limits the memory for in-flight requests across all connections
	// (queued.max.request.bytes). It covers raw frames, decoded requests and unsent responses.
	// While this memory is exhausted, the node reads no new requests.
	RequestBytesMax int64
	// RequestBytesPerConnectionMax limits the memory of one connection's pipelined requests: their
	// buffers and the state of each request. A single request is always admitted.
	RequestBytesPerConnectionMax int64
	// BulkyMax limits how many requests with potentially huge responses, such as Metadata or
	// ListGroups, are served at once. Such a response can list all of the node's topics, groups or
	// settings.
	BulkyMax int
	// FetchSessionsMax is the maximum number of incremental fetch sessions for clients
	// (max.incremental.fetch.session.cache.slots). Further clients fetch without a session.
	FetchSessionsMax int
	// FetchSessionPartitionsMax limits the total partitions in all client fetch sessions.
	FetchSessionPartitionsMax int
	// FollowSessionsMax is the maximum number of fetch sessions for followers, which are counted
	// separately from clients' sessions. Each node that replicates from this one uses two sessions,
	// and briefly two more after it reconnects. A node that gets no session cannot replicate.
	FollowSessionsMax int
	// FollowSessionPartitionsMax limits the total partitions in all follower fetch sessions.
	FollowSessionPartitionsMax int
	// FetchPartitionsMax is the maximum number of partitions that one client Fetch watches for new
	// records while it waits. Any further partitions in the request are read only when the response
	// is built.
	FetchPartitionsMax int
	// OpenBatchBytesMax is the maximum decompressed size of a produced batch, for topics whose
	// records must be validated.
	OpenBatchBytesMax int
	// FrameTimeout is the time allowed for receiving one request. One second is added for every
	// FrameRateMin bytes of the request.
	FrameTimeout time.Duration
	// FrameRateMin is the slowest tolerated upload rate, in bytes per second.
	FrameRateMin int
	// StallTimeout is how long a client may stop reading a response before it is disconnected.
	StallTimeout time.Duration
}

func deriveKafka(memory uint64) Kafka {
	requests := int64(memory / 4)
	return Kafka{
		FrameBytesMax:                int(clamp(requests/5, 1<<20, 100<<20)),
		ControlFrameBytesMax:         int(clamp(requests/32, 256<<10, 8<<20)),
		ProducePartitionsMax:         10_000,
		FrameBytesBeforeLoginMax:     512 << 10,
		ConnectionsMax:               int(clamp(memory/(64<<10), 256, 20_000)),
		ConnectionsPerAddressMax:     int(clamp(memory/(64<<10), 256, 20_000)),
		RequestBytesMax:              requests,
		RequestBytesPerConnectionMax: clamp(requests/4, 1<<20, 64<<20),
		BulkyMax:                     4,
		FetchSessionsMax:             1000,
		FetchSessionPartitionsMax:    int(clamp(memory/(4<<10), 10_000, 500_000)),
		FollowSessionsMax:            1024,
		FollowSessionPartitionsMax:   int(clamp(memory/(8<<10), 5000, 500_000)),
		FetchPartitionsMax:           10_000,
		OpenBatchBytesMax:            int(clamp(memory/16, 4<<20, 128<<20)),
		FrameTimeout:                 30 * time.Second,
		FrameRateMin:                 16 << 10,
		StallTimeout:                 30 * time.Second,
	}
}

func (k Kafka) check(memory uint64) error {
	switch {
	case k.RequestBytesMax < 1 || uint64(k.RequestBytesMax) > memory/2:
		return fmt.Errorf("the memory for Kafka requests (%d bytes) must be positive and at most half the memory", k.RequestBytesMax)
	case int64(k.FrameBytesMax)*5 > k.RequestBytesMax+4<<20:
		return fmt.Errorf("one Kafka request of %d bytes needs more memory to decode than the %d bytes allowed for all requests", k.FrameBytesMax, k.RequestBytesMax)
	case k.FrameBytesMax < 64<<10:
		return fmt.Errorf("the Kafka request size limit (%d bytes) must be at least 64 KiB", k.FrameBytesMax)
	case k.ControlFrameBytesMax < 64<<10 || k.ControlFrameBytesMax > k.FrameBytesMax || int64(k.ControlFrameBytesMax)*20 > k.RequestBytesMax:
		return fmt.Errorf("the size limit for requests other than Produce (%d bytes) must be at least 64 KiB, at most the request size limit (%d bytes), and at most 1/20 of the memory for requests (%d bytes)", k.ControlFrameBytesMax, k.FrameBytesMax, k.RequestBytesMax)
	case k.RequestBytesPerConnectionMax < 1 || k.RequestBytesPerConnectionMax > k.RequestBytesMax:
		return fmt.Errorf("the request memory per connection (%d bytes) must be between 1 and the total request memory (%d bytes)", k.RequestBytesPerConnectionMax, k.RequestBytesMax)
	case k.ConnectionsMax < 1 || k.ConnectionsPerAddressMax < 1 || k.ConnectionsPerAddressMax > k.ConnectionsMax:
		return fmt.Errorf("the Kafka connection limit (%d) must be at least the limit per address (%d), and both must be positive", k.ConnectionsMax, k.ConnectionsPerAddressMax)
	case uint64(k.ConnectionsMax)*(12<<10) > memory/2:
		return fmt.Errorf("%d Kafka connections could use more than half the memory", k.ConnectionsMax)
	case k.BulkyMax < 1 || k.FetchSessionsMax < 0 || k.FetchPartitionsMax < 1 || k.ProducePartitionsMax < 1:
		return fmt.Errorf("the limits on bulky requests (%d), fetch sessions (%d, may be 0) and partitions per Fetch (%d) or Produce must be positive",
			k.BulkyMax, k.FetchSessionsMax, k.FetchPartitionsMax)
	case k.FollowSessionsMax < 1 || k.FollowSessionPartitionsMax < 1:
		return fmt.Errorf("the limits on follower fetch sessions (%d) and their partitions (%d) must be positive", k.FollowSessionsMax, k.FollowSessionPartitionsMax)
	case k.FrameTimeout <= 0 || k.FrameRateMin < 1 || k.StallTimeout <= 0:
		return fmt.Errorf("the Kafka request timeout (%v), minimum upload rate (%d bytes/s) and stall timeout (%v) must be positive", k.FrameTimeout, k.FrameRateMin, k.StallTimeout)
	}
	return nil
}
