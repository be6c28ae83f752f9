//go:build !linux

package syslog

import "net"

func socketCounters(*net.UDPConn) (queuedBytes, drops uint32, ok bool) { return 0, 0, false }
