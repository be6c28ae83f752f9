package cli

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// kafkaCodeMax exceeds Kafka's highest error code.
const kafkaCodeMax = 255

// kafkaMeanings replaces the descriptions that are written for the authors of clients.
var kafkaMeanings = map[*kerr.Error]string{
	kerr.UnknownTopicOrPartition:    "The topic or partition does not exist",
	kerr.GroupIDNotFound:            "The group does not exist",
	kerr.NonEmptyGroup:              "The group has active members",
	kerr.ClusterAuthorizationFailed: "Not authorized for this operation on the cluster",
	kerr.TopicAuthorizationFailed:   "Not authorized to access the topic",
	kerr.GroupAuthorizationFailed:   "Not authorized to access the group",
}

// KafkaSentence returns a message about a Kafka error, followed by the error's name, for which users
// search.
func KafkaSentence(code *kerr.Error, message string) string {
	return strings.TrimSuffix(strings.TrimSpace(message), ".") + " (" + code.Message + ")"
}

// WithKafkaSentences rewrites each "NAME: Description." of the Kafka client in a message. It works on
// the text, because the client does not wrap every error that it quotes.
func WithKafkaSentences(text string) string {
	for number := int16(-1); number <= kafkaCodeMax; number++ {
		code := kerr.TypedErrorForCode(number)
		if code == nil {
			continue
		}
		meaning, ok := kafkaMeanings[code]
		if !ok {
			meaning = code.Description
		}
		text = strings.ReplaceAll(text, code.Error(), KafkaSentence(code, meaning))
	}
	return text
}
