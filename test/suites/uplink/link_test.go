//go:build uplink

package uplink

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"cairn/test/nodes/process"
)

// Kafka's addresses on the two links.
const (
	lanHost = "10.77.1.2"
	wanHost = "10.77.2.2"
)

// link carries IP packets between two TUN devices. Unlike a TCP proxy, it leaves the windows and
// the timeouts of both ends as they are on a real network. It has no limit on bandwidth.
type link struct {
	far process.Process // keeps Kafka's network namespace

	delay   atomic.Int64 // in each direction, as a time.Duration
	down    atomic.Bool
	bytes   atomic.Int64                // of all packets carried, in both directions
	cutWhen atomic.Pointer[func() bool] // called before each packet from Kafka
}

func openLink() (*link, error) {
	l := &link{}
	if err := l.far.Start(filepath.Join(os.TempDir(), "namespace.log"), nil, "unshare", "--net", "sleep", "infinity"); err != nil {
		return nil, err
	}
	own, _ := os.Readlink("/proc/self/ns/net")
	for far := own; far == own; time.Sleep(time.Millisecond) {
		var err error
		if far, err = os.Readlink(fmt.Sprintf("/proc/%d/ns/net", l.far.PID())); err != nil {
			return nil, fmt.Errorf("create Kafka's network namespace: %w", err)
		}
	}
	near, nearErr := openTUN("wan1")
	far, farErr := openTUN("wan2")
	if err := errors.Join(nearErr, farErr); err != nil {
		return nil, err
	}
	const configure = `set -e; ip link set lo up
		ip address add 10.77.1.$1/24 dev lan$1; ip link set lan$1 up
		ip address add 10.77.2.$1/24 dev wan$1; ip link set wan$1 txqueuelen 10000 up`
	pid := strconv.Itoa(l.far.PID())
	err := errors.Join(
		run("ip", "link", "add", "lan1", "type", "veth", "peer", "name", "lan2", "netns", pid),
		run("ip", "link", "set", "wan2", "netns", pid),
		run("sh", "-c", configure, "sh", "1"),
		run(l.beyond("sh", "-c", configure, "sh", "2")...),
	)
	go l.carry(near, far, false)
	go l.carry(far, near, true)
	return l, err
}

// beyond returns a command line that runs a program in Kafka's namespace.
func (l *link) beyond(args ...string) []string {
	return append([]string{"nsenter", "--net", "--target", strconv.Itoa(l.far.PID())}, args...)
}

func openTUN(name string) (*os.File, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("open /dev/net/tun: %w", err)
	}
	request, err := unix.NewIfreq(name)
	if err == nil {
		request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
	}
	return os.NewFile(uintptr(fd), name), err
}

func (l *link) carry(from, to *os.File, fromKafka bool) {
	type packet struct {
		data []byte
		due  time.Time
	}
	queue := make(chan packet, 1<<16)
	defer close(queue)
	go func() {
		for p := range queue {
			time.Sleep(time.Until(p.due))
			if cut := l.cutWhen.Load(); fromKafka && cut != nil && (*cut)() {
				l.cutWhen.Store(nil)
				l.down.Store(true)
			}
			if !l.down.Load() {
				l.bytes.Add(int64(len(p.data)))
				_, _ = to.Write(p.data) // a packet may be lost
			}
		}
	}()
	for buffer := make([]byte, 1<<16); ; {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		queue <- packet{append([]byte(nil), buffer[:n]...), time.Now().Add(time.Duration(l.delay.Load()))}
	}
}

func (l *link) setRoundTrip(d time.Duration) { l.delay.Store(int64(d / 2)) }

func (l *link) reset() {
	l.cutWhen.Store(nil)
	l.setRoundTrip(0)
	l.down.Store(false)
}
