// Package connectors tests the connectors of a real cairn process against the real programs that
// send to them and manage them, also through kill -9. The tests install these programs, and run
// them only with configurations, ports and directories of their own.
//
// The suite is behind the build tag connectors.
//
//	go test -tags connectors ./test/suites/connectors -v
//	go test -tags connectors ./test/suites/connectors -run NONE -bench Syslog  # CPU beside rsyslog with omkafka
package connectors
