// Package authority issues and verifies the TLS certificates used between clients and nodes.
//
// Each cluster has its own CA, whose private key every node holds. Server certificates from that CA
// prove to clients that a node belongs to the cluster, and client certificates let users log in
// without a password. Client certificates from the operator's own CAs are accepted too. Their
// principal is the subject in Java's format, optionally transformed by Kafka's mapping rules.
//
// The package stores nothing and starts no goroutine. The caller supplies the node's host names and
// addresses.
//
//   - authority.go: the cluster CA and user certificates
//   - rotation.go: replacing the CA, at once or with an overlap
//   - server.go: server certificates for all names of a node
//   - policy.go: a listener's TLS settings and client certificate authentication
//   - subject.go: certificate subjects in Java's format
//   - mapping.go: ssl.principal.mapping.rules
package authority
