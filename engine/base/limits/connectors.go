package limits

// Limits of the connectors' HTTP routes, and of the MQTT and HTTP connectors.
const (
	// ConnectBodyBytesMax is the maximum size of a request that manages connectors. It leaves room for
	// JSON's escapes in a configuration of ConnectorConfigBytesMax.
	ConnectBodyBytesMax = 2 * ConnectorConfigBytesMax
	// MQTTInFlightMax is the maximum number of messages that an MQTT connector has received or sent,
	// and that are not yet acknowledged.
	MQTTInFlightMax = 1024
	// HTTPSinkResponseBytesMax is the maximum size of the headers of a response to an HTTP sink.
	HTTPSinkResponseBytesMax = 64 << 10
	// HTTPSinkBodyBytesMax is how much of that response's body the sink reads.
	HTTPSinkBodyBytesMax = 256 << 10
	// SinkAheadMax is how many records a sink remembers as delivered ahead of its position.
	SinkAheadMax = 2 * MQTTInFlightMax
	// MQTTCopiesMax is how many messages an MQTT source remembers while it expects further copies.
	MQTTCopiesMax = 256
	// MQTTRetainedMax is how many retained messages of overlapping filters an MQTT source remembers,
	// and how many of two-way topics a bridge does.
	MQTTRetainedMax = 32 << 10
	// ProxyResponseBytesMax is the maximum size of a proxy's response to CONNECT.
	ProxyResponseBytesMax = 16 << 10
)
