// Package clientconfig writes ready settings for Kafka, ZooKeeper and MQTT client libraries, for
// the HTTP API and for `cairn client-config`. The package is pure.
package clientconfig

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"cairn/engine/api"
	"cairn/engine/auth"
	"cairn/engine/base/plural"
)

// Settings are ready-to-use settings for one client library. They hold no password.
type Settings struct {
	Text string
	// NeedsCA means that Text refers to the cluster's CA certificate, as the file ca.pem.
	NeedsCA bool
	// Incomplete, unless it is empty, says which nodes Text lacks.
	Incomplete string

	user      string // "" if the settings do not authenticate a cluster user
	mechanism string // the credential that the user needs; "" for a certificate
}

// ParameterError is an error that one argument of For has caused.
type ParameterError struct{ name, reason string }

// Error implements error.
func (e *ParameterError) Error() string { return e.reason }

// Parameter returns "for" (the client), "user" or "listener".
func (e *ParameterError) Parameter() string { return e.name }

func invalid(parameter, format string, args ...any) error {
	return &ParameterError{parameter, fmt.Sprintf(format, args...)}
}

// Clients returns the sorted names of the Kafka and ZooKeeper clients that For knows.
func Clients() (kafka, zookeeper []string) {
	return slices.Sorted(maps.Keys(clientForms())), slices.Sorted(maps.Keys(zookeeperForms()))
}

// For returns the settings with which a client library connects as the user. They use the named
// Kafka or MQTT listener, or the best one if that name is empty. The error is a *ParameterError, unless
// the node does not serve the client's protocol.
func For(all api.Listeners, client, user, listener string) (Settings, error) {
	if form := mqttForms()[client]; form != nil {
		return mqttClientSettings(all, form, user, listener)
	}
	if form := zookeeperForms()[client]; form != nil {
		switch {
		case all.ZooKeeper == nil:
			return Settings{}, errors.New("this node does not serve ZooKeeper")
		case listener != "":
			return Settings{}, invalid("listener", "a listener applies only to Kafka and MQTT clients")
		}
		z := *all.ZooKeeper
		return Settings{form(zookeeperSettings{z, user}), z.TLS && !z.OwnKeys, incomplete(z.Omitted), user, auth.DigestMD5}, nil
	}
	form := clientForms()[client]
	if form == nil {
		return Settings{}, invalid("for", "unknown client %q", client)
	}
	l, err := chooseListener(all.Kafka, listener)
	if err != nil {
		return Settings{}, err
	}
	k := kafkaSettings{l, user}
	s := Settings{Text: form(k), NeedsCA: k.tls() && !l.OwnKeys, Incomplete: incomplete(l.Omitted)}
	// These clients can get an access token by configuration alone (KIP-768).
	oauthClients := []string{"confluent-kafka", "java", "kcat", "librdkafka"}
	switch oauth := k.mechanism() == auth.OAuthBearer; {
	case user == "" && (k.login() || l.Certificate):
		return Settings{}, invalid("user", "a user is required, because the listener named %q requires authentication", l.Name)
	case oauth && !slices.Contains(oauthClients, client):
		return Settings{}, invalid("for", "listener %s accepts only OAUTHBEARER, and %s needs your own code to get a token; "+
			"settings are available for %s", l.Name, client, strings.Join(oauthClients, ", "))
	case k.login() && !oauth:
		s.user, s.mechanism = user, k.mechanism()
	case l.Certificate:
		s.user = user
	}
	return s, nil
}

func incomplete(omitted []int32) string {
	if len(omitted) == 0 {
		return ""
	}
	var ids []string
	for _, id := range omitted {
		ids = append(ids, strconv.Itoa(int(id)))
	}
	return fmt.Sprintf("these settings lack %s %s: get the settings again once all nodes are online",
		plural.Choose(len(ids), "offline node", "offline nodes"), plural.List(ids))
}

// UserNote says why the cluster would reject the user of the settings, given whether that user exists
// and has credentials for which mechanisms. It returns "" if all is well.
func (s Settings) UserNote(exists bool, mechanisms []string) string {
	zookeeper := s.mechanism == auth.DigestMD5
	switch {
	case s.user == "":
		return ""
	case !exists && zookeeper:
		return fmt.Sprintf("user %q does not exist: create the user with `cairn user create NAME --zookeeper`", s.user)
	case !exists:
		return fmt.Sprintf("user %q does not exist: create the user with `cairn user create NAME`", s.user)
	case s.mechanism == "" || s.mechanism == auth.Plain || slices.Contains(mechanisms, s.mechanism):
		return ""
	case zookeeper:
		return fmt.Sprintf("user %q cannot log in to ZooKeeper with a password: see --zookeeper in `cairn user passwd --help`", s.user)
	}
	return fmt.Sprintf("user %q has no credential for %s: set the password again with `cairn user passwd NAME`, which covers all mechanisms", s.user, s.mechanism)
}

// chooseListener returns the listener with the given name, or the most secure listener if name is
// empty.
func chooseListener(list []api.KafkaListener, name string) (api.KafkaListener, error) {
	if len(list) == 0 {
		return api.KafkaListener{}, errors.New("this node does not serve Kafka")
	}
	if name == "" {
		safety := []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"} // from least to most secure
		return slices.MaxFunc(list, func(a, b api.KafkaListener) int {
			return slices.Index(safety, a.Protocol) - slices.Index(safety, b.Protocol)
		}), nil
	}
	var names []string
	for _, l := range list {
		if l.Name == strings.ToUpper(name) {
			return l, nil
		}
		names = append(names, l.Name)
	}
	return api.KafkaListener{}, invalid("listener", "no such listener: %q; the node has %s", name, strings.Join(names, ", "))
}
