package mosquitto

import "slices"

func (l *listener) isPlain() bool { return !l.options["certfile"].isSet() }

// hasPlain reports whether a client can connect without TLS.
func (s *Setup) hasPlain() bool { return slices.ContainsFunc(s.listeners, (*listener).isPlain) }

func (s *Setup) hasTLS() bool {
	return slices.ContainsFunc(s.listeners, func(l *listener) bool { return !l.isPlain() })
}

// onNetwork reports whether the files let other machines connect. Without a line for a listener,
// Mosquitto 2 serves only its own machine.
func (s *Setup) onNetwork() bool {
	return slices.ContainsFunc(s.listeners, func(l *listener) bool { return !l.isLocal() && l.position() != Position{} })
}

// checkAccess compares who can connect, and whether the ACLs would have an effect. Mosquitto's logins
// and ACLs also cover its own machine, so the network rule alone does not replace them.
func (p *planner) checkAccess() {
	s, c := p.setup, p.cluster
	switch {
	case !c.Listening:
		p.block(Position{}, "no node accepts MQTT clients: start one with --mqtt-listen, on another port while Mosquitto runs on the same machine")
		return
	case s.aclFile == Position{}:
	case !c.EnforcesACLs:
		p.block(s.aclFile, "the cluster does not enforce ACLs for all clients, so some could use every topic: %s", p.advice())
	case c.OpenWithoutACLs && len(c.ACLs)+len(p.ACLs) == 0:
		p.block(s.aclFile, "the file allows nothing, but the cluster allows everything while it has no MQTT ACL: unset allow.everyone.if.no.acl.found")
	}
	p.checkLogins()
	p.checkTLS()
	p.checkLocalOnly()
}

func (p *planner) checkLogins() {
	switch s, c := p.setup, p.cluster; {
	case !s.anonymous && c.AllowsAnonymous:
		p.block(Position{}, "Mosquitto refuses clients without a login, but the cluster accepts them, at least on its own machines: %s", p.advice())
	case !s.anonymous:
	case !c.AllowsAnonymous:
		p.note(Position{}, "Mosquitto accepts clients without a login, but the cluster refuses them; to allow them, %s", p.advice())
	case c.Network.Login && s.onNetwork():
		p.note(Position{}, "Mosquitto accepts clients without a login, but the cluster refuses those on other machines; to allow them, %s", p.advice())
	}
	if p.setup.anonymous && p.setup.passwordFile == (Position{}) && p.cluster.hasOwnUsers() {
		p.note(Position{}, "Mosquitto accepts any user name, but the cluster has users, and so refuses clients that send an unknown name")
	}
}

func (p *planner) checkTLS() {
	s, c := p.setup, p.cluster
	switch required := c.RequiresTLS || (c.Network.TLS && s.onNetwork()); {
	case required && s.hasPlain():
		p.note(Position{}, "Mosquitto accepts clients without TLS, but the cluster refuses them; to allow them, %s", p.advice())
	case !required && !s.hasPlain():
		p.note(Position{}, "Mosquitto requires TLS, but the cluster also accepts plain text; to change that, %s", p.policyAdvice())
	}
	if !c.OwnCertificate && s.hasTLS() {
		p.note(Position{}, "the node has no mqtt-certificate yet, so devices that verify Mosquitto's certificate will reject it")
	}
}

// checkLocalOnly covers a broker that other machines cannot reach, at least in version 2.
func (p *planner) checkLocalOnly() {
	switch s, network := p.setup, p.cluster.Network; {
	case s.onNetwork():
	case s.anonymous && !network.Login:
		p.note(Position{}, "the files have no listener for other machines, but the cluster requires no login of them: keep mqtt-listen on 127.0.0.1")
	case network.TLS && !slices.ContainsFunc(s.listeners, (*listener).isLocal):
		p.note(Position{}, "without a listener, Mosquitto 2 serves only its own machine; for Mosquitto 1, add `listener 1883` to a copy of the file, to see what other machines need")
	}
}

// needsPolicy reports whether only a security policy gives the clients the access that they have in
// Mosquitto. The setting anonymous lifts TLS and ACLs together, and nothing that a policy requires.
func (p *planner) needsPolicy() bool {
	s := p.setup
	return s.aclFile != Position{} || p.cluster.HasPolicy || (s.anonymous && !s.hasPlain())
}

// needsOpenPort reports whether the clients need the setting anonymous.
func (p *planner) needsOpenPort() bool {
	return !p.needsPolicy() && p.setup.hasPlain() && p.setup.onNetwork()
}

// needsACLs reports whether the clients need ACLs, once the owner has followed the advice.
func (p *planner) needsACLs() bool {
	c := p.cluster
	if c.EnforcesACLs || (p.needsPolicy() && !c.HasPolicy) {
		return true
	}
	// With logins, the owner may give the devices TLS instead of opening the port.
	staysOpen := p.setup.anonymous && p.needsOpenPort()
	return c.Network.ACLs && p.setup.onNetwork() && !staysOpen
}

// advice says how the cluster admits the clients that Mosquitto admits, and no others.
func (p *planner) advice() string {
	const open, login = `anonymous = "mqtt"`, `mqtt-login = "required"`
	switch s, c := p.setup, p.cluster; {
	case p.needsPolicy() && s.anonymous && !c.AllowsAnonymous:
		return p.policyAdvice() + `; a node with ` + login + `, or with lan and secret-file, also needs mqtt-login = "optional"`
	case p.needsPolicy():
		return p.policyAdvice()
	case s.anonymous && !c.AllowsAnonymous:
		return "set " + open + " on each node, and remove " + login
	case s.anonymous:
		return "set " + open + " on each node"
	case p.needsOpenPort():
		return "set " + login + " and " + open + " on each node, which requires logins without TLS and ACLs"
	}
	return "set " + login + " on each node"
}

func (p *planner) policyAdvice() string {
	advice := "run `cairn security enable"
	if !p.hasAdmin() {
		advice = "create an admin, and " + advice
	}
	if p.setup.hasPlain() {
		advice += " --no-tls"
	}
	if p.setup.anonymous {
		advice += " --no-authentication"
	}
	return advice + "`, which also applies to Kafka and ZooKeeper"
}
