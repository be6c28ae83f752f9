// Package httpserver is the node's HTTP server. The code that assembles the node gives it sections
// (routes), each with a path and a handler. The server serves them with limits on connections,
// header size, body size and time. It authenticates and authorizes each request (login.go), unless
// the client may be anonymous (anonymous.go). It always protects the routes from web pages of other sites (browser.go).
// HTTP and HTTPS share one port (sniff.go).
//
// It imports no component of the node and does not know what a section does. Its only goroutines
// are those of net/http, and Close stops them.
package httpserver
