// Package httpapi tests the HTTP API and the command line on real nodes, as the manual describes them:
//
//   - Schemathesis generates requests from the OpenAPI document.
//   - The shell examples of docs/use/http-kafka.md and docs/use/command-line.md run as they are printed.
//   - Nodes join and are evicted, and backups and exports are read back.
//
// The suite is behind the build tag httpapi, needs root, and installs its tools:
//
//	go test -tags httpapi ./test/httpapi [-run Schemathesis -schemathesis.seed 7]
package httpapi
