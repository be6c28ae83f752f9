// Package service integrates the process with signals and the service manager:
//
//   - StopContext and OnStopSignals handle termination signals.
//   - RestartRequests delivers requests for a graceful restart.
//   - Notify tells the service manager when the node is ready and when it is stopping (sd_notify).
//   - Watchdog sends keep-alive pings to the service manager while the process makes progress.
//
// One goroutine waits for signals for the life of the process. The package must not depend on what
// the process serves.
package service

import (
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"time"
)

// Watchdog sends keep-alive pings to the service manager until ctx is done. The stalled callback
// returns the longest time for which any component has made no progress. Once that time reaches
// half of the watchdog timeout, the pings stop and the service manager kills the process. Watchdog
// does nothing unless WatchdogSec= is set (systemd.service(5)).
func Watchdog(ctx context.Context, stalled func() time.Duration) {
	micros, err := strconv.ParseInt(os.Getenv("WATCHDOG_USEC"), 10, 64)
	if pid := os.Getenv("WATCHDOG_PID"); err != nil || micros <= 0 || pid != "" && pid != strconv.Itoa(os.Getpid()) {
		return
	}
	limit := time.Duration(micros) * time.Microsecond
	ticker := time.NewTicker(limit / 6)
	defer ticker.Stop()
	for ctx.Err() == nil {
		if stalled() < limit/2 {
			_ = Notify("WATCHDOG=1") // if pings keep failing, the manager kills the process
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// Notify sends a state such as "READY=1" or "STOPPING=1" to the service manager. Without a service
// manager it does nothing.
func Notify(state string) error {
	name := os.Getenv("NOTIFY_SOCKET")
	if name == "" {
		return nil
	}
	if name[0] == '@' {
		name = "\x00" + name[1:]
	}
	c, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: name, Net: "unixgram"})
	if err != nil {
		return fmt.Errorf("notify the service manager: %w", err)
	}
	defer c.Close()
	if _, err := c.Write([]byte(state)); err != nil {
		return fmt.Errorf("notify the service manager: %w", err)
	}
	return nil
}
