package cli

import "syscall"

const errConnectionReset = syscall.WSAECONNRESET

// CreatePrivately does nothing: on Windows, a file inherits the permissions of its folder.
func CreatePrivately() {}

// writeDenied is true for every node's socket, because no node runs on Windows.
func writeDenied(string) bool { return true }
