// Package sockio sends a response on a connection: byte slices and file ranges, in order, as one
// unit. On a plain TCP connection it sends large ranges by sendfile(2) with an explicit offset. It
// copies small ranges, and copies everything on other kinds of connection.
//
// It exists because net.TCPConn.ReadFrom has two disadvantages:
//
//   - It moves the file's own offset, which two responses would share.
//   - It sends the header in a separate packet from the file's bytes.
//
// Direct makes small reads and writes on a TCP connection cheaper for a mostly idle process.
// Delivers tells whether the other machine acknowledges the data on a TCP connection.
//
// The package starts no goroutine. Send blocks the caller until all bytes are written, the
// connection fails, or no progress is made for StallTimeout. The package must not depend on what it
// sends, and never closes a connection.
package sockio
