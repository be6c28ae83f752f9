package server

import (
	"bytes"
	"io"
	"net"
	"testing"
	"testing/synctest"

	"cairn/engine/services/mqtt/packet"
)

func TestAnInvalidConnectIsReported(t *testing.T) {
	withWill := func(will packet.Publish) string {
		return string(packet.AppendConnect(nil, &packet.Connect{Version: packet.V5, Will: &will}))
	}
	const connack = "\x20\x03\x00"
	for _, c := range []struct{ name, sent, want string }{
		{"another packet", "\xc0\x00", ""},
		{"incomplete", "\x10\x20", ""},
		{"oversized", "\x10\x80\x80\x10\x00\x04MQTT\x05\x02\x00\x00", connack + "\x95\x00"},
		{"wildcard", withWill(packet.Publish{Topic: "#"}), connack + "\x82\x00"},
		{"properties", withWill(packet.Publish{Topic: "t", Properties: bytes.Repeat([]byte{0x26, 0, 0, 0, 0}, 1025)}), connack + "\x95\x00"},
		{"command", withWill(packet.Publish{Topic: "$CONTROL/a"}), ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			reports := 0
			go near.Write([]byte(c.sent))
			go New().Serve(Conn{Conn: far, Invalid: func(error) { reports++ }})
			if got, _ := io.ReadAll(near); string(got) != c.want || reports != 1 {
				t.Errorf("%s: the response is %x, with %d reports", c.name, got, reports)
			}
		})
	}
}
