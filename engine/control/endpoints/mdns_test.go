package endpoints

import (
	"net"
	"testing"

	"cairn/engine/control/doctor"
)

// A port that asks for a login is announced where there is no other for the LAN.
func TestKafkaOnTheLAN(t *testing.T) {
	here, lan := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 9092}, &net.TCPAddr{IP: net.IPv6unspecified, Port: 9093}
	for _, test := range []struct {
		listeners map[string]net.Addr
		at        net.Addr
		login     bool
	}{
		{map[string]net.Addr{"kafka": lan, doctor.KafkaLogin: lan}, lan, false},
		{map[string]net.Addr{"kafka": here, doctor.KafkaLogin: lan}, lan, true},
		{map[string]net.Addr{doctor.KafkaLogin: lan}, lan, true},
		{map[string]net.Addr{"kafka": here}, nil, false},
		{nil, nil, false},
	} {
		if at, login := kafkaOnLAN(test.listeners); at != test.at || login != test.login {
			t.Errorf("%v: announced is %v, with a login: %v", test.listeners, at, login)
		}
	}
}
