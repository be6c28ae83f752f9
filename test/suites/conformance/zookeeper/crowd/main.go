// Command crowd measures how long one client of a ZooKeeper server waits for its answers: alone, beside
// 5,000 connections that begin a TLS handshake and go no further, and beside 100 wrong passwords a
// second. crowd.sh runs it against a cairn of its own.
package main

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "crowd:", err)
		os.Exit(1)
	}
}

const (
	phase      = 10 * time.Second
	halfOpen   = 5000
	perAddress = 50
	guesses    = 100 // a second
)

func run(args []string) error {
	if len(args) != 1 {
		return errors.New("usage: crowd PORT")
	}
	address := net.JoinHostPort("127.0.0.1", args[0])
	overTLS := func(network, address string, timeout time.Duration) (net.Conn, error) {
		//nolint:gosec // the server is ours
		return tls.DialWithDialer(&net.Dialer{Timeout: timeout}, network, address, &tls.Config{InsecureSkipVerify: true})
	}
	c, _, err := zk.Connect([]string{address}, 10*time.Second, zk.WithDialer(overTLS))
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.Create("/crowd", nil, 0, zk.WorldACL(zk.PermAll)); err != nil && err != zk.ErrNodeExists {
		return err
	}
	calm, err := waits(c, "alone")
	if err != nil {
		return err
	}
	ends := make(chan struct{})
	refused, err := crowd(address, ends)
	if err != nil {
		return err
	}
	if err := comesIn(address, overTLS); err != nil {
		return err
	}
	beside, err := waits(c, fmt.Sprintf("beside %d handshakes that go no further", halfOpen))
	if err != nil {
		return err
	}
	fmt.Printf("of them the server has ended %d\n", refused.Load())
	close(ends)
	stop := make(chan struct{})
	go guess(address, overTLS, stop)
	under, err := waits(c, fmt.Sprintf("beside %d wrong passwords a second", guesses))
	close(stop)
	if err == nil && max(beside, under) > 2*calm+2*time.Millisecond {
		err = errors.New("the client waits more than twice as long")
	}
	return err
}

// comesIn has one more client connect.
func comesIn(address string, dial zk.Dialer) error {
	began := time.Now()
	c, events, err := zk.Connect([]string{address}, 10*time.Second, zk.WithDialer(dial))
	if err != nil {
		return err
	}
	defer c.Close()
	for late := time.After(phase / 4); ; {
		select {
		case e := <-events:
			if e.State == zk.StateHasSession {
				fmt.Printf("one more client has a session within %v\n", time.Since(began))
				return nil
			}
		case <-late:
			return errors.New("no other client gets in")
		}
	}
}

// waits writes and reads for a phase, and gives the 99th percentile of the answers' times.
func waits(c *zk.Conn, what string) (time.Duration, error) {
	var all []time.Duration
	for end := time.Now().Add(phase); time.Now().Before(end); time.Sleep(2 * time.Millisecond) {
		began := time.Now()
		if _, err := c.Set("/crowd", []byte("x"), -1); err != nil {
			return 0, fmt.Errorf("%s: %w", what, err)
		}
		all = append(all, time.Since(began))
	}
	slices.Sort(all)
	p99 := all[len(all)*99/100]
	fmt.Printf("%s: %d writes, half of them within %v, 99 %% within %v\n", what, len(all), all[len(all)/2], p99)
	return p99, nil
}

// crowd opens connections from many addresses of loopback, and keeps them until ends is closed.
func crowd(address string, ends <-chan struct{}) (*atomic.Int64, error) {
	refused := new(atomic.Int64)
	for i := range halfOpen {
		from := net.IPv4(127, 1, byte(i/perAddress/250), byte(i/perAddress%250+1))
		c, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: from}, Timeout: 10 * time.Second}).Dial("tcp", address)
		if err != nil {
			return nil, err
		}
		if _, err := c.Write([]byte{0x16, 3, 1, 2, 0, 1}); err != nil {
			refused.Add(1)
		}
		go func() {
			if _, err := c.Read(make([]byte, 1)); err != nil {
				refused.Add(1)
			}
		}()
		go func() {
			<-ends
			_ = c.Close()
		}()
	}
	return refused, nil
}
