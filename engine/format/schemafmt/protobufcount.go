package schemafmt

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// protobufCount counts what unmarshaling a message would allocate. Two bytes of input can become a
// message of several hundred bytes, so the size of the input is no useful limit.
type protobufCount struct{ messages, values int }

func (c *protobufCount) add(message protoreflect.MessageDescriptor, data []byte, depth int) error {
	if depth > DepthMax {
		return errDeep
	}
	c.messages++
	for len(data) > 0 {
		number, kind, length := protowire.ConsumeField(data)
		if length < 0 {
			return protowire.ParseError(length)
		}
		_, _, tagLength := protowire.ConsumeTag(data)
		content := data[tagLength:length]
		data = data[length:]
		c.values++
		switch kind {
		case protowire.BytesType:
			content, _ = protowire.ConsumeBytes(content)
		case protowire.StartGroupType:
			content, _ = protowire.ConsumeGroup(number, content)
		default:
			continue
		}
		switch field := message.Fields().ByNumber(number); {
		case field == nil:
		case field.Message() != nil:
			if err := c.add(field.Message(), content, depth+1); err != nil {
				return err
			}
		case field.IsList():
			c.values += packedValues(field.Kind(), content)
		}
	}
	return nil
}

func packedValues(kind protoreflect.Kind, packed []byte) int {
	switch kind {
	case protoreflect.StringKind, protoreflect.BytesKind:
		return 0
	case protoreflect.DoubleKind, protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
		return len(packed) / 8
	case protoreflect.FloatKind, protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return len(packed) / 4
	}
	varints := 0
	for _, b := range packed {
		if b < 0x80 {
			varints++
		}
	}
	return varints
}
