// Package security tests authentication, TLS, ACLs and recovery with whole nodes and real clients.
//
// The suite is behind the build tag security, and needs root:
//
//	go test -tags security ./test/suites/security -v -timeout 30m
package security
