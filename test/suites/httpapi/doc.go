// Package httpapi tests the HTTP API and the command line on real nodes, as the manual describes
// them:
//
//   - Schemathesis generates requests from the OpenAPI document.
//   - The shell examples of http-kafka.md, command-line.md and files.md in docs/use run as printed.
//   - So do the examples of data-out.md, including the one for pandas.
//   - Nodes join and are evicted, and backups and exports are read back.
//
// The suite is behind the build tag httpapi, needs root, and installs its tools:
//
//	go test -tags httpapi ./test/suites/httpapi [-run Schemathesis -schemathesis.seed 7]
package httpapi
