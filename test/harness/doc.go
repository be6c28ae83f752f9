// Package harness runs clusters of real cairn processes for the suites that use go test.
//
//	func TestMain(m *testing.M) { harness.Main(m) }
//
//	func TestTopicSurvives(t *testing.T) {
//		c := harness.StartCluster(t, harness.Config{Nodes: 3, Secure: true})
//		c.CLI("topic", "create", "readings")
//		c.Restart(c.Nodes[0])
//		harness.Eventually(t, "the topic", func() error {
//			return c.Nodes[0].API("GET", "/topics/readings", nil, nil)
//		})
//	}
//
// Whatever a test starts ends with that test. Logs are in the test's artifact directory, which
// `go test -artifacts` keeps, and a failed test prints their ends.
//
// A function that returns no error fails the test instead, so only the test's goroutine may call
// it. The package imports nothing of the engine: it uses cairn as an operator does.
package harness
