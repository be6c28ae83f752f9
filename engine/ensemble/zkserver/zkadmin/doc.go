// Package zkadmin implements the two admin interfaces of ZooKeeper 3.9.5: the four-letter words on
// the client port, and the AdminServer's JSON commands over HTTP. Monitoring tools, exporters and
// client test suites parse this output, so it follows ZooKeeper's format. Both interfaces are
// rendered from the same Source, so they always agree.
//
// The package starts no goroutine: a word runs on the connection's goroutine, and a command on the
// HTTP server's. It must not change the tree or the sessions itself. The snapshot and restore
// commands are delegated to a Dumper, and shed_connections is not supported.
package zkadmin
