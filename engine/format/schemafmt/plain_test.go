package schemafmt

import (
	"encoding/hex"
	"testing"
)

func TestPayloadsWithoutAPrefix(t *testing.T) {
	for _, c := range []struct {
		source              Source
		message, data, want string
	}{
		{protoOf(readingProto), "", "0802", `{"id":2,"name":"","celsius":null,"next":null}`},
		{protoOf(readingProto), "All.Inner", "089601", `{"big_number":150}`},
		{protoOf(readingProto), "a.b.All.Inner", "", `{"big_number":0}`},
		{protoOf(readingProto), "Missing", "", `!no message "Missing"`},
		{avroOf(`"long"`), "", "00", `0`},
		{avroOf(`"long"`), "M", "00", `!only Protobuf has messages`},
		{jsonOf(`{}`), "", "5b20315d", `[1]`},
	} {
		var text []byte
		data, _ := hex.DecodeString(c.data)
		decoder, err := NewPlainDecoder(c.source, c.message)
		if err == nil {
			text, err = decoder.Decode(data)
		}
		expect(t, c.data, text, err, c.want)
	}
}
