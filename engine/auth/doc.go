// Package auth authenticates clients. It manages users and their credentials, and implements the
// SASL mechanisms.
//
// Kafka clients, ZooKeeper clients and HTTP clients all log in as the same users. Users are stored
// in the replicated tree and every lookup reads the tree, so a deleted user or a changed password
// takes effect on a node as soon as that node has applied the change. Only the login rate limiter
// and a cache of verified passwords are local to a node.
//
// The package starts no goroutine. It must not import the broker or the ensemble, and must not log.
// Data from an unauthenticated client may reach the log only in a Refusal, which holds no secret.
//
//   - credential.go: SCRAM credentials, computed and encoded as Kafka does
//   - user.go: a user, and the rules for names and passwords
//   - users.go: the user store in the replicated tree
//   - generated.go: the admin that a cluster generates, which is not the owner's first user
//   - imported.go: passwords from Mosquitto, which are valid only for MQTT
//   - change.go: which credentials a password change removes
//   - login.go, scram.go: SCRAM (RFC 5802, RFC 7677) and PLAIN (RFC 4616)
//   - digestmd5.go, digestclient.go: DIGEST-MD5 for ZooKeeper (RFC 2831), server and client side
//   - zookeeperplain.go: PLAIN instead of DIGEST-MD5, for the cairn commands over TLS
//   - oauth.go: OAUTHBEARER (RFC 7628); package bearer validates the tokens
//   - passwords.go: HTTP Basic authentication (RFC 7617)
//   - delegation.go: delegation tokens (KIP-48)
//   - loginlimiter.go: the rate limit on failed logins
//
// The other packages of this layer decide what an authenticated client may do, and serve other
// kinds of credentials:
//
//	acl        Kafka's ACL rules; pure
//	quota      Kafka's client quotas
//	policy     what a client needs: the network rule and the security policy; pure
//	authority  the cluster's CA, and the mapping of certificates to users; pure
//	bearer     OAuth bearer tokens (JWT)
//	oauth      downloads the keys that verify those tokens
//	activity   which logins and rights each user has used, and which were refused
package auth
