package mqttclient

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	stringBytesMax = 65535
	// levelsMax is Mosquitto's limit. It closes the connection for a topic that has more levels.
	levelsMax = 201
)

// IsString reports whether every broker accepts the text as an MQTT string. A broker may close the
// connection for a control character or a noncharacter (MQTT 5, section 1.5.4).
func IsString(text string) bool {
	return len(text) <= stringBytesMax && utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool {
		return unicode.IsControl(r) || r >= 0xFDD0 && r <= 0xFDEF || r&0xFFFE == 0xFFFE
	})
}

func checkName(name string) error {
	switch {
	case name == "":
		return errors.New("an MQTT topic cannot be empty")
	case !IsString(name):
		return fmt.Errorf("the MQTT topic %.100q is not UTF-8 text of at most %d bytes without control characters", name, stringBytesMax)
	case strings.Count(name, "/") >= levelsMax:
		return fmt.Errorf("the MQTT topic %.100q has more than %d levels", name, levelsMax)
	}
	return nil
}

// CheckTopic returns an error unless a message can be published to the topic.
func CheckTopic(topic string) error {
	if strings.ContainsAny(topic, "+#") {
		return fmt.Errorf("cannot publish to the MQTT topic %.100q, because it contains a wildcard", topic)
	}
	return checkName(topic)
}

// CheckFilter returns an error unless the topic filter is valid (MQTT 5, section 4.7).
func CheckFilter(filter string) error {
	levels := strings.Split(filter, "/")
	for i, level := range levels {
		if strings.ContainsAny(level, "+#") && level != "+" && (level != "#" || i < len(levels)-1) {
			return fmt.Errorf("invalid topic filter %.100q: + must be a whole level, and # must be the whole last level", filter)
		}
	}
	return checkName(filter)
}
