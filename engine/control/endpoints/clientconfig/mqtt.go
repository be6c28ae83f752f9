package clientconfig

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"cairn/engine/api"
	"cairn/engine/auth"
	"cairn/engine/auth/policy"
)

// mqttPasswordVariable is the environment variable from which MQTT clients read the password.
const mqttPasswordVariable = "MQTT_PASSWORD"

// mqttSettings are the connection settings of an MQTT client, independent of its library.
type mqttSettings struct {
	host, port   string
	tls, ownKeys bool
	user         string // empty if the client does not authenticate
}

// mqttForms maps each MQTT client to the function that renders its settings. Sources: the manual page
// of mosquitto_sub, the helpers of Eclipse Paho for Python, and the options of MQTT.js.
//
// test/suites/mqtt tests the output with the real clients.
func mqttForms() map[string]func(mqttSettings) string {
	return map[string]func(mqttSettings) string{"mosquitto": mosquittoSettings, "paho-mqtt": pahoSettings, "mqtt.js": mqttJSSettings}
}

// MQTTClients returns the sorted names of the MQTT clients that For knows.
func MQTTClients() []string { return slices.Sorted(maps.Keys(mqttForms())) }

// MQTTListeners returns this node's MQTT listeners.
func MQTTListeners(all api.Listeners) []api.ServiceListener {
	return slices.DeleteFunc(slices.Clone(all.Services), func(l api.ServiceListener) bool { return l.Protocol != policy.MQTT })
}

func mqttClientSettings(all api.Listeners, form func(mqttSettings) string, user, name string) (Settings, error) {
	l, err := chooseMQTTListener(MQTTListeners(all), name)
	if err != nil {
		return Settings{}, err
	}
	if l.Login && user == "" {
		return Settings{}, invalid("user", "a user is required, because the listener named %q requires authentication", l.Name)
	}
	// Every MQTT port accepts TLS, and MQTT sends the password as it is.
	m := mqttSettings{tls: l.TLS || user != "", ownKeys: l.OwnKeys, user: user}
	if m.host, m.port, err = net.SplitHostPort(l.Address); err != nil {
		return Settings{}, fmt.Errorf("listener %s: %w", l.Name, err)
	}
	return Settings{form(m), m.tls && !m.ownKeys, "", user, auth.Plain}, nil
}

// chooseMQTTListener returns the listener with the given name. Without a name, it prefers a listener
// that other machines can reach.
func chooseMQTTListener(list []api.ServiceListener, name string) (api.ServiceListener, error) {
	if len(list) == 0 {
		return api.ServiceListener{}, errors.New("this node does not serve MQTT: start it with --mqtt-listen")
	}
	var names []string
	for _, l := range list {
		host, _, _ := net.SplitHostPort(l.Address)
		if strings.EqualFold(l.Name, name) || (name == "" && !net.ParseIP(host).IsLoopback()) {
			return l, nil
		}
		names = append(names, l.Name)
	}
	if name == "" {
		return list[0], nil
	}
	return api.ServiceListener{}, invalid("listener", "no such MQTT listener: %q; the node has %s", name, strings.Join(names, ", "))
}

func (m mqttSettings) remarks(comment string) string {
	switch {
	case m.tls && m.ownKeys:
		return comment + " " + caFile + ": the certificate of the CA that signed mqtt-certificate. The host must be a name in that certificate.\n"
	case m.tls:
		return comment + " " + caFile + ": the cluster's CA certificate, from `cairn cluster ca`.\n"
	}
	return ""
}

// mosquittoSettings returns a shell script with a command that publishes, and one that subscribes.
func mosquittoSettings(m mqttSettings) string {
	options := "-h " + shellWord(m.host) + " -p " + m.port
	if m.tls {
		options += " --cafile " + caFile
	}
	if m.user != "" {
		options += " -u " + shellWord(m.user) + ` -P "$` + mqttPasswordVariable + `"`
	}
	return m.remarks("#") + "mosquitto_pub " + options + " -q 1 -t test/hello -m hello\nmosquitto_sub " + options + " -v -t 'test/#'\n"
}

// shellWord quotes text for a POSIX shell, if necessary.
func shellWord(text string) string {
	if strings.Trim(strings.ToLower(text), "abcdefghijklmnopqrstuvwxyz0123456789.-_") == "" {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// pahoSettings returns a Python module.
func pahoSettings(m mqttSettings) string {
	var b strings.Builder
	b.WriteString("# Use as paho.mqtt.publish.single(\"test/hello\", \"hello\", qos=1, **settings).\n" + m.remarks("#"))
	if m.user != "" {
		b.WriteString("import os\n\n")
	}
	fmt.Fprintf(&b, "settings = {\n    \"hostname\": %s,\n    \"port\": %s,\n", literal(m.host), m.port)
	if m.user != "" {
		fmt.Fprintf(&b, "    \"auth\": {\"username\": %s, \"password\": os.environ[%q]},\n", literal(m.user), mqttPasswordVariable)
	}
	if m.tls {
		fmt.Fprintf(&b, "    \"tls\": {\"ca_certs\": %s},\n", literal(caFile))
	}
	b.WriteString("}\n")
	return b.String()
}

// mqttJSSettings returns a CommonJS module.
func mqttJSSettings(m mqttSettings) string {
	var b strings.Builder
	b.WriteString("// Pass this object to mqtt.connect.\n" + m.remarks("//"))
	protocol := "mqtt"
	if m.tls {
		protocol = "mqtts"
		b.WriteString("const { readFileSync } = require('node:fs')\n\n")
	}
	fmt.Fprintf(&b, "module.exports = {\n  protocol: %q,\n  host: %s,\n  port: %s,\n", protocol, literal(m.host), m.port)
	if m.user != "" {
		fmt.Fprintf(&b, "  username: %s,\n  password: process.env.%s,\n", literal(m.user), mqttPasswordVariable)
	}
	if m.tls {
		fmt.Fprintf(&b, "  ca: readFileSync(%s),\n", literal(caFile))
	}
	b.WriteString("}\n")
	return b.String()
}
