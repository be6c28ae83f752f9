package mqttclient

import (
	"fmt"

	"cairn/engine/format/mqtttopic"
)

const stringBytesMax = 65535

// IsString reports whether every broker accepts the text as an MQTT string. A broker may close the
// connection for a control character or a noncharacter (MQTT 5, section 1.5.4).
func IsString(text string) bool { return len(text) <= stringBytesMax && mqtttopic.ValidText(text) }

// CheckTopic returns an error unless a message can be published to the topic.
func CheckTopic(name string) error {
	if err := mqtttopic.CheckName(name); err != nil {
		return fmt.Errorf("cannot publish to the MQTT topic %.100q: %w", name, err)
	}
	return nil
}

// CheckFilter returns an error unless the topic filter is valid (MQTT 5, section 4.7).
func CheckFilter(filter string) error {
	if err := mqtttopic.CheckPlainFilter(filter); err != nil {
		return fmt.Errorf("invalid topic filter %.100q: %w", filter, err)
	}
	return nil
}
