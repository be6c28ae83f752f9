package api

// MQTTImportTarget describes a cluster to a program that plans an import from Mosquitto.
type MQTTImportTarget struct {
	Listening       bool             `json:"listening" doc:"Whether any node accepts MQTT clients."`
	AllowsAnonymous bool             `json:"allows_anonymous" doc:"Whether any MQTT listener accepts clients without a login, at least from its own machine."`
	RequiresTLS     bool             `json:"requires_tls" doc:"Whether any MQTT listener refuses clients without TLS, even from its own machine."`
	EnforcesACLs    bool             `json:"enforces_acls" doc:"Whether all nodes enforce ACLs, even for clients on their own machines."`
	Network         MQTTNetworkRule  `json:"network,omitzero" doc:"What any node with an MQTT listener requires of clients on other machines."`
	HasPolicy       bool             `json:"has_policy,omitempty" doc:"Whether a security policy is active."`
	Caller          string           `json:"caller,omitempty" doc:"The user as which the caller has logged in."`
	OpenWithoutACLs bool             `json:"open_without_acls" doc:"Whether a node allows everything while there is no MQTT ACL."`
	OwnCertificate  bool             `json:"own_certificate" doc:"Whether this node has the setting mqtt-certificate."`
	LocksCallerOut  bool             `json:"locks_caller_out" doc:"Whether the caller has no login, and so loses access with the first user."`
	Users           []MQTTTargetUser `json:"users"`
	UsersMax        int32            `json:"users_max"`
	ACLsMax         int32            `json:"acls_max"`
	MessageBytesMax int32            `json:"message_bytes_max"`
}

// MQTTNetworkRule says what an MQTT client on another machine needs.
type MQTTNetworkRule struct {
	Login bool `json:"login"`
	TLS   bool `json:"tls"`
	ACLs  bool `json:"acls"`
}

// MQTTTargetUser is an existing user.
type MQTTTargetUser struct {
	Name      string `json:"name"`
	Admin     bool   `json:"admin"`
	Generated bool   `json:"generated,omitempty" doc:"Whether the user is the generated admin, which an imported user of that name replaces."`
	Imported  string `json:"imported,omitempty" doc:"If the user still has an imported password, its hash without the digest."`
}

// MQTTImportUsers is a request to create users who can use only MQTT.
type MQTTImportUsers struct {
	Users []MQTTImportUser `json:"users" minItems:"1" maxItems:"20"`
}

// MQTTImportUser is a line of Mosquitto's password file.
type MQTTImportUser struct {
	Name string `json:"name"`
	Hash string `json:"hash" doc:"A $6$ or $7$ hash of mosquitto_passwd."`
}

// MQTTImportMessages is a list of retained messages.
type MQTTImportMessages struct {
	Messages []MQTTImportMessage `json:"messages" maxItems:"1000"`
}

// MQTTImportMessage is a retained message with all its properties.
type MQTTImportMessage struct {
	Topic           string             `json:"topic"`
	Payload         Bytes              `json:"payload" doc:"An empty payload deletes the topic's imported message."`
	QoS             int32              `json:"qos" minimum:"0" maximum:"2"`
	ExpirySeconds   Int64              `json:"expiry_seconds,omitempty" doc:"The remaining lifetime. Default: no limit."`
	UTF8            bool               `json:"utf8,omitempty" doc:"MQTT 5's payload format indicator."`
	ContentType     string             `json:"content_type,omitempty"`
	ResponseTopic   string             `json:"response_topic,omitempty"`
	CorrelationData *Bytes             `json:"correlation_data,omitempty"`
	UserProperties  []MQTTUserProperty `json:"user_properties,omitempty"`
	Imported        bool               `json:"imported,omitempty" doc:"In a response, whether an import has stored the message."`
}

// MQTTUserProperty is a user property of MQTT 5.
type MQTTUserProperty struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// MQTTIgnoredLogins lists the clients whose logins were ignored because the cluster had no users.
// Once a user exists, each is refused at its next connect, unless its name and password are a user's.
type MQTTIgnoredLogins struct {
	Clients []MQTTIgnoredLogin `json:"clients"`
	Omitted int32              `json:"omitted,omitempty" doc:"The number of further clients."`
	Silent  []int32            `json:"silent,omitempty" doc:"The nodes that did not report their clients."`
}

// MQTTIgnoredLogin is a client that is connected, or was within the last 25 hours.
type MQTTIgnoredLogin struct {
	Node      int32  `json:"node"`
	ClientID  string `json:"client_id"`
	User      string `json:"user" doc:"The name that the client has sent."`
	Address   string `json:"address"`
	Connected bool   `json:"connected"`
}
