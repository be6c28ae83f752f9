package api

// NoRole is the role of a user who may do only what the ACLs allow.
const NoRole = "none"

// User is an account.
type User struct {
	Name              string             `json:"name"`
	Role              string             `json:"role" enum:"none,viewer,admin"`
	Mechanisms        []string           `json:"mechanisms" doc:"The SCRAM mechanisms for which the user has a credential."`
	ZooKeeper         bool               `json:"zookeeper" doc:"Whether the password also works on ZooKeeper's port."`
	Certificate       bool               `json:"certificate" doc:"Whether a client certificate has been issued."`
	MQTTOnly          bool               `json:"mqtt_only,omitempty" doc:"The user was imported from Mosquitto, and can use only MQTT until it gets a new password."`
	Generated         bool               `json:"generated,omitempty" doc:"The cluster has generated this admin, and its password has not been changed."`
	IgnoredMQTTLogins *MQTTIgnoredLogins `json:"ignored_mqtt_logins,omitempty" doc:"In the response that creates the first user, the MQTT clients that now need a valid login."`
}

// InitialPassword is the login of the generated admin.
type InitialPassword struct {
	User     string `json:"user"`
	Password string `json:"password"`
}

// UserCreation is the body of a request to create a user.
type UserCreation struct {
	Name         string `json:"name" minLength:"1"`
	Password     string `json:"password,omitempty" minLength:"8" maxLength:"256" doc:"Required unless password_hash is set."`
	Role         string `json:"role,omitempty" enum:"none,viewer,admin" default:"none"`
	ZooKeeper    bool   `json:"zookeeper,omitempty" doc:"Also allow logins to ZooKeeper. That stores a value which is equivalent to the password."`
	PasswordHash string `json:"password_hash,omitempty" doc:"The password-hash of the [admin] table in a machine's cairn.toml. It replaces password and zookeeper."`
}

// UserUpdate is the body of a request to change a user. Missing fields stay as they are.
type UserUpdate struct {
	Role         string `json:"role,omitempty" enum:"none,viewer,admin"`
	Password     string `json:"password,omitempty" minLength:"8" maxLength:"256" doc:"A new password ends the user's sessions and streams."`
	ZooKeeper    *bool  `json:"zookeeper,omitempty" doc:"Allow or forbid logins to ZooKeeper. Allowing them needs the password in the same request."`
	PasswordHash string `json:"password_hash,omitempty" doc:"The password-hash of the [admin] table in a machine's cairn.toml. It replaces password and zookeeper."`
}

// UserCertificate is a new client certificate.
type UserCertificate struct {
	Key string `json:"key" doc:"The private key and the certificate, in PEM format. The cluster keeps no copy."`
	CA  string `json:"ca" doc:"The CA certificate with which clients verify the nodes, in PEM format."`
}
