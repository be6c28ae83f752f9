// Package acl implements Kafka's ACL rules: validation, filter matching and authorization. The
// rules are those of Kafka's StandardAuthorizer, and test/suites/conformance/kafka/acls compares
// the two.
//
// The package keeps the rules separate from ACL storage and from request handling. The broker's
// snapshots of the cluster metadata each hold a Set.
//
// The package is pure and starts no goroutine.
package acl
