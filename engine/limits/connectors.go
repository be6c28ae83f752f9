package limits

// Limits of the connectors' HTTP routes, and of the MQTT and HTTP connectors.
const (
	// ConnectBodyBytesMax is the maximum size of a request that manages connectors. It leaves room for
	// JSON's escapes in a configuration of ConnectorConfigBytesMax.
	ConnectBodyBytesMax = 2 * ConnectorConfigBytesMax
	// MQTTInFlightMax is the maximum number of messages that an MQTT connector has received or sent,
	// and that are not yet acknowledged.
	MQTTInFlightMax = 1024
	// HTTPSinkResponseBytesMax is how much of a response an HTTP sink reads.
	HTTPSinkResponseBytesMax = 64 << 10
	// ProxyResponseBytesMax is the maximum size of a proxy's response to CONNECT.
	ProxyResponseBytesMax = 16 << 10
)
