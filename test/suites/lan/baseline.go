package main

import (
	"context"
	"fmt"
	"net"
	"time"
)

// The baselines are the least that a Go program does for the same job. CPU usage is compared with
// theirs, because the cost of waking a process differs between hosts by more than a factor of two.

// poll lists the addresses of the network interfaces once a second, until ctx is done.
func poll(ctx context.Context) error {
	fmt.Println("started")
	for pause(ctx, time.Second) == nil {
		if _, err := net.InterfaceAddrs(); err != nil {
			return err
		}
	}
	return nil
}

// receive reads and discards the packets of both mDNS groups, until ctx is done.
func receive(ctx context.Context) error {
	conns, err := joinGroups()
	if err != nil {
		return err
	}
	for _, c := range conns {
		defer c.Close()
		go func() {
			b := make([]byte, 9000)
			for {
				if _, _, err := c.ReadFromUDPAddrPort(b); err != nil {
					return
				}
			}
		}()
	}
	fmt.Println("started")
	<-ctx.Done()
	return nil
}
