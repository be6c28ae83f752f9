package mosquitto

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strconv"
)

// listener is the lines of one of Mosquitto's listeners.
type listener struct{ options options }

// accessLines decide who may do what on a listener.
type accessLines struct{ passwordFile, aclFile, anonymous, plugin line }

// allowsAnonymous is also true without any way to log in. Such a listener of Mosquitto 2 accepts no
// client at all, so the file is for an earlier version, or for Mosquitto's local-only mode.
func (a accessLines) allowsAnonymous() bool {
	return a.anonymous.isTrue() || (!a.anonymous.isSet() && !a.passwordFile.isSet() && !a.plugin.isSet())
}

func (l *listener) position() Position {
	return cmp.Or(l.options["listener"].Position, l.options["port"].Position, l.options["bind_address"].Position)
}

// address returns the listener's host and port. With the port 0, the host is a Unix socket's path.
func (l *listener) address() (host, port string) {
	words := l.options["listener"].words()
	switch len(words) {
	case 0:
		return l.options["bind_address"].word(), cmp.Or(l.options["port"].word(), "1883")
	case 1:
		return "", words[0]
	}
	return words[1], words[0]
}

func (l *listener) isLocal() bool {
	host, port := l.address()
	ip, _ := netip.ParseAddr(host)
	return port == "0" || host == "localhost" || ip.IsLoopback() || l.options["bind_interface"].word() == "lo"
}

// identifies reports whether the listener takes a client's name from TLS, and ignores its password.
func (l *listener) identifies() bool {
	return l.options["use_identity_as_username"].isTrue() || l.options["use_subject_as_username"].isTrue()
}

// restriction returns a line that limits the listener's clients in a way that cairn cannot.
func (l *listener) restriction() line {
	if l.options["require_certificate"].isTrue() {
		return cmp.Or(l.options["mount_point"], l.options["require_certificate"])
	}
	return cmp.Or(l.options["mount_point"], l.options["psk_hint"])
}

// accessOf combines a listener's own lines with those for all listeners.
func (c *config) accessOf(l *listener) accessLines {
	get := func(key string) line { return cmp.Or(l.options[key], c.global.options[key]) }
	anonymous := cmp.Or(l.options["listener_allow_anonymous"], get("allow_anonymous"))
	if slices.ContainsFunc(c.plugins, func(p *plugin) bool { return p.key != "plugin" }) { // only 2.1 has such lines
		anonymous = cmp.Or(anonymous, line{key: "allow_anonymous", value: "false"})
	}
	return accessLines{get("password_file"), get("acl_file"), anonymous, get("plugin")}
}

// chooseListeners decides whose access lines are imported, because cairn has one set for all its
// listeners. It prefers the listeners without a restriction, and then those on the network: what a
// client may do only with a certificate, or only on the machine itself, must not become public.
func (c *config) chooseListeners(port int) accessLines {
	c.applyPlugins()
	all := c.named
	if len(all) == 0 || c.unnamed.position() != (Position{}) {
		all = slices.Insert(all, 0, &c.unnamed)
	} else {
		for _, l := range c.unnamed.options {
			c.note(l.Position, "%s has no effect without a line `listener PORT` before it in this file", l.key)
		}
	}
	c.listeners = slices.DeleteFunc(slices.Clone(all), func(l *listener) bool {
		_, own := l.address()
		return port != 0 && own != strconv.Itoa(port)
	})
	if len(c.listeners) == 0 {
		c.block(Position{}, "the configuration has no listener with the port %d", port)
		return accessLines{}
	}
	c.prefer(func(l *listener) bool { return !l.restriction().isSet() })
	c.prefer(func(l *listener) bool { return !l.isLocal() })
	chosen := c.accessOf(c.listeners[0])
	for _, l := range all {
		c.reportListener(l, chosen)
	}
	if chosen.plugin.isSet() {
		c.block(chosen.plugin.Position, "cairn cannot load a plugin, which may restrict clients; %s", acceptAdvice)
	}
	c.anonymous = slices.ContainsFunc(c.listeners, func(l *listener) bool {
		return c.accessOf(l).allowsAnonymous() && !l.restriction().isSet() && !l.options["use_username_as_clientid"].isTrue()
	})
	if !slices.ContainsFunc(c.listeners, func(l *listener) bool { return !l.identifies() }) && chosen.passwordFile.isSet() {
		c.note(chosen.passwordFile.Position, "password_file has no effect, because clients are identified by TLS")
		chosen.passwordFile = line{}
	}
	return chosen
}

// prefer keeps the chosen listeners that pass a test, unless none does.
func (c *config) prefer(test func(*listener) bool) {
	if slices.ContainsFunc(c.listeners, test) {
		c.listeners = slices.DeleteFunc(c.listeners, func(l *listener) bool { return !test(l) })
	}
}

func (c *config) reportListener(l *listener, chosen accessLines) {
	own, isChosen, restriction := c.accessOf(l), slices.Contains(c.listeners, l), l.restriction()
	sameFiles := own.passwordFile.value == chosen.passwordFile.value && own.aclFile.value == chosen.aclFile.value && own.plugin.value == chosen.plugin.value
	switch {
	case isChosen && !sameFiles:
		c.block(l.position(), "this listener has other users or ACLs than the first, but cairn has one set for all listeners: choose one with --listener PORT")
	case !isChosen && (!sameFiles || own.allowsAnonymous() != chosen.allowsAnonymous()):
		c.note(l.position(), "the password_file, acl_file and allow_anonymous of this listener are left out, because cairn has one set for all listeners")
	}
	switch {
	case !restriction.isSet():
	case isChosen && (restriction.key == "mount_point" || (own.passwordFile.isSet() && !l.identifies())):
		c.block(restriction.Position, "cairn has no %s, so a password would give more than it does now; %s", restriction.key, acceptAdvice)
	default:
		c.note(restriction.Position, "cairn has no %s, so the clients of this listener must be reconfigured", restriction.key)
	}
	for key, option := range l.options {
		switch key {
		case "listener", "port":
			c.reportAddress(l, option)
		case "certfile", "keyfile":
			c.note(option.Position, "%s: set %s = %q on each node", key, map[string]string{"certfile": "mqtt-certificate", "keyfile": "mqtt-key"}[key], option.value)
		case "protocol":
			if option.word() == "websockets" {
				c.note(option.Position, "protocol: every MQTT port accepts WebSocket, but web pages on other hosts need the setting mqtt-origins")
			}
		case "password_file", "acl_file":
			if all := c.global.options[key]; isChosen && all.isSet() && all.value != option.value {
				c.block(option.Position, "%s is already set for all listeners in line %d of %s", key, all.Line, all.File)
			}
		case "bind_address", "listener_allow_anonymous", "require_certificate", restriction.key:
		default:
			if kindOf(key) == ofListener {
				c.note(option.Position, "%s: %s", key, reasonFor(key))
			}
		}
	}
}

func (c *config) reportAddress(l *listener, option line) {
	if host, port := l.address(); port == "0" {
		c.note(option.Position, "%s: cairn does not serve MQTT on a Unix socket", option.key)
	} else {
		c.note(option.Position, "%s: add %q to the setting mqtt-listen once Mosquitto has stopped", option.key, net.JoinHostPort(host, port))
	}
}
