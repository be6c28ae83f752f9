//go:build unix

package service

import (
	"os"
	"os/signal"
	"syscall"
)

// RestartRequests returns a channel that receives each SIGUSR1. The signal means that a new version
// is installed. The receiver decides when to exit, and the service manager then starts the new
// version.
func RestartRequests() <-chan os.Signal {
	requests := make(chan os.Signal, 1)
	signal.Notify(requests, syscall.SIGUSR1)
	return requests
}
