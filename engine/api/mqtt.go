package api

// MQTTStatus describes the cluster's MQTT server. The totals restart when the hub moves.
type MQTTStatus struct {
	Enabled       bool  `json:"enabled" doc:"False until a node has started with mqtt-listen. The other fields are then zero."`
	Hub           int32 `json:"hub" doc:"The node that routes all messages."`
	Connected     Int64 `json:"connected" doc:"The connected clients, on all nodes."`
	Sessions      Int64 `json:"sessions" doc:"The sessions of connected and absent clients."`
	Subscriptions Int64 `json:"subscriptions"`
	Retained      Int64 `json:"retained" doc:"The topics that have a retained message."`
	Received      Int64 `json:"received" doc:"The messages that were published since the hub started."`
	Sent          Int64 `json:"sent" doc:"The messages that were sent to subscribers since then."`
	Dropped       Int64 `json:"dropped" doc:"The messages that slow or absent subscribers have lost since then."`
	LogBytes      Int64 `json:"log_bytes" doc:"The size of the server's log."`
	LogBytesMax   Int64 `json:"log_bytes_max" doc:"The size at which the largest backlog loses its oldest messages."`
}

// MQTTDetails is the whole response to GET /mqtt. Its lists would keep MQTTStatus from being compared.
type MQTTDetails struct {
	MQTTStatus
	Disconnects []MQTTDisconnects `json:"disconnects,omitempty" doc:"The connections that have ended since the hub started."`
	Losses      []MQTTLoss        `json:"losses,omitempty" doc:"Who has lost acknowledged messages: up to 64 names for each reason, until they are acknowledged, or for seven days."`
}

// MQTTDisconnects counts the connections that have ended for one reason.
type MQTTDisconnects struct {
	Reason string `json:"reason"`
	Count  Int64  `json:"count"`
}

// MQTTLoss counts the acknowledged messages that one client has lost for one reason.
type MQTTLoss struct {
	Name     string `json:"name" doc:"A client ID, a shared subscription or a retained topic. For not-authorized, the client ID and the topic."`
	Reason   string `json:"reason" doc:"evicted, queue-limit, log-limit, damaged or not-authorized."`
	Messages Int64  `json:"messages"`
}

// MQTTClient is a connected client, or the session of an absent one.
type MQTTClient struct {
	ID            string             `json:"id"`
	User          string             `json:"user,omitempty"`
	Connected     bool               `json:"connected"`
	Persistent    bool               `json:"persistent" doc:"Whether the session outlasts the connection."`
	Address       string             `json:"address,omitempty" doc:"That of the current or the latest connection."`
	Node          int32              `json:"node,omitempty" doc:"The node to which the client is connected."`
	Version       string             `json:"version,omitempty" doc:"The protocol version: 3.1, 3.1.1 or 5."`
	Subscriptions []MQTTSubscription `json:"subscriptions"`
	Queued        Int64              `json:"queued" doc:"The messages that wait for the client."`
	Dropped       Int64              `json:"dropped" doc:"The messages that the client has lost."`

	Gone             bool   `json:"gone,omitempty" doc:"Whether the session has ended."`
	KeepAliveSeconds int32  `json:"keep_alive_seconds,omitempty"`
	ConnectedMs      Int64  `json:"connected_ms,omitempty" doc:"When the current or the latest connection began."`
	DisconnectedMs   Int64  `json:"disconnected_ms,omitempty" doc:"When a connection last ended. For a connected client, that is its previous one."`
	DisconnectReason string `json:"disconnect_reason,omitempty" doc:"Why it ended, such as normal, connection-lost, keep-alive-timeout or taken-over."`
}

// MQTTSubscription is a client's subscription.
type MQTTSubscription struct {
	Filter string `json:"filter"`
	QoS    int32  `json:"qos"`
}

// MQTTPublish is a message to publish.
type MQTTPublish struct {
	Topic       string `json:"topic" minLength:"1" maxLength:"65535"`
	Payload     Bytes  `json:"payload" doc:"With retain, an empty payload deletes the topic's retained message."`
	QoS         *int32 `json:"qos,omitempty" minimum:"0" maximum:"2" doc:"Default: 1."`
	Retain      bool   `json:"retain,omitempty"`
	ContentType string `json:"content_type,omitempty" maxLength:"1000"`
}

// MQTTMessage is a published message.
type MQTTMessage struct {
	Topic       string `json:"topic"`
	Payload     Bytes  `json:"payload"`
	Size        int32  `json:"size" doc:"The size of the whole payload in bytes, even if it is truncated."`
	QoS         int32  `json:"qos"`
	Retain      bool   `json:"retain"`
	ContentType string `json:"content_type,omitempty"`
	TimestampMs Int64  `json:"timestamp_ms" doc:"When the server received the message."`
}

// MQTTEvent is one line of a stream of messages. It may have no messages.
type MQTTEvent struct {
	Messages []MQTTMessage `json:"messages"`
	Skipped  Int64         `json:"skipped" doc:"The messages that this stream has left out so far, because its reader was too slow."`
}
