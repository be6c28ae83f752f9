// Package console tests the web console in headless Chromium, against a real three-node cluster
// with users and ACLs. A standalone node serves the tests of MQTT, schemas and share groups.
//
// This package runs the nodes, a reverse proxy, and a control server through which a test kills and
// starts nodes. The tests themselves are in engine/services/console/_web/e2e.
//
//	go test -tags console -count=1 -v ./test/suites/console [-console.run REGEXP] [-console.shots DIR]
package console
