package service

import "os"

// RestartRequests returns a channel that receives nothing, because Windows has no SIGUSR1.
func RestartRequests() <-chan os.Signal { return nil }
