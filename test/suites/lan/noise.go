package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
)

// noisePause lets 200 announcements a second out.
const noisePause = 5 * time.Millisecond

var groups = []*net.UDPAddr{{IP: net.IPv4(224, 0, 0, 251), Port: 5353}, {IP: net.ParseIP("ff02::fb"), Port: 5353, Zone: "eth0"}}

// joinGroups opens one socket for each of groups. The sockets do not receive their own packets.
func joinGroups() ([]*net.UDPConn, error) {
	on, err := net.InterfaceByName("eth0")
	if err != nil {
		return nil, err
	}
	v4, err := net.ListenMulticastUDP("udp4", on, groups[0])
	if err != nil {
		return nil, err
	}
	v6, err := net.ListenMulticastUDP("udp6", on, groups[1])
	if err != nil {
		return nil, errors.Join(err, v4.Close())
	}
	return []*net.UDPConn{v4, v6}, nil
}

// noise is a machine that announces ever other services, for as long as is watched. It also asks
// the Avahi at an address for its name, by unicast, and prints how many questions were asked, how
// many were answered, and how many questions it heard from others.
func noise(ctx context.Context, avahi string) error {
	ctx, cancel := context.WithTimeout(ctx, watched)
	defer cancel()
	senders, err := joinGroups()
	if err != nil {
		return err
	}
	var received [2]atomic.Int32 // from port 5353, and from other ports
	var work sync.WaitGroup
	for _, c := range senders {
		defer c.Close()
		work.Go(func() { listen(c, &received) })
	}
	to, err := netip.ParseAddr(avahi)
	if err != nil {
		return err
	}
	requests, err := net.DialUDP("udp4", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, 5353)))
	if err != nil {
		return err
	}
	defer requests.Close()
	var responded atomic.Int32
	work.Go(func() {
		b := make([]byte, 9000)
		for {
			if _, err := requests.Read(b); errors.Is(err, net.ErrClosed) {
				return
			} else if err == nil {
				responded.Add(1)
			}
		}
	})
	request, err := packet("avahi.local.")
	if err != nil {
		return err
	}
	fmt.Println("begun")
	requested, sent := 0, 0
	ticker := time.NewTicker(noisePause)
	defer ticker.Stop()
	for ctx.Err() == nil {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			continue
		}
		sent++
		name := fmt.Sprintf("printer-%d._ipp._tcp.local.", sent%1000)
		announcement, err := packet("", "_ipp._tcp.local. 4500 PTR "+name, name+" 120 SRV 0 0 631 printer.local.",
			name+` 4500 TXT "txtvers=1" "rp=ipp/print" "ty=A printer of some maker"`, "printer.local. 120 A 198.18.0.3")
		if err != nil {
			return err
		}
		family := sent % len(groups)
		if _, err := senders[family].WriteToUDP(announcement, groups[family]); err != nil {
			return err
		}
		if sent%10 == 0 {
			if _, err := requests.Write(request); err != nil {
				return err
			}
			requested++
		}
	}
	last := time.After(time.Second) // for answers under way
	for int(responded.Load()) < requested && last != nil {
		select {
		case <-ticker.C:
		case <-last:
			last = nil
		}
	}
	fmt.Println("sent", sent, "asked", requested, "answered", responded.Load(), "heard", received[0].Load(), received[1].Load())
	return nil
}

// listen counts the questions that others ask.
func listen(c *net.UDPConn, received *[2]atomic.Int32) {
	b := make([]byte, 9000)
	for {
		n, from, err := c.ReadFromUDPAddrPort(b)
		if err != nil {
			return
		}
		var m dns.Msg
		switch {
		case m.Unpack(b[:n]) != nil || m.Response:
		case from.Port() == 5353:
			received[0].Add(1)
		default:
			received[1].Add(1)
		}
	}
}

// packet is an answer with records in the text form of a zone file, or else a question.
func packet(request string, records ...string) ([]byte, error) {
	m := new(dns.Msg)
	if request != "" {
		m.SetQuestion(request, dns.TypeA)
	}
	for _, record := range records {
		rr, err := dns.NewRR(record)
		if err != nil {
			return nil, err
		}
		m.Response = true
		m.Answer = append(m.Answer, rr)
	}
	return m.Pack()
}
