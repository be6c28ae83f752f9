package mosquitto

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"cairn/engine/api"
)

// Cluster is the state that an import adds to.
type Cluster struct {
	api.MQTTImportTarget
	ACLs       []api.MQTTACL
	Connectors []string
	// InvalidBridges has, by name, why the cluster refuses the settings of a bridge.
	InvalidBridges map[string]string
}

// Plan has what a cluster lacks of a Setup. Create the ACLs in their order, and before the users, so
// that an interrupted import leaves no client with more rights than a finished one.
type Plan struct {
	ACLs    []api.MQTTACL
	Users   []api.MQTTImportUser
	Bridges []api.ConnectorCreation
	// These count what the cluster already has.
	PresentACLs, PresentUsers, PresentBridges int
	// Remarks are ordered by file and line.
	Remarks []Remark
}

// Blocked reports whether the plan must not be carried out.
func (p *Plan) Blocked() bool {
	return slices.ContainsFunc(p.Remarks, func(r Remark) bool { return r.Blocks })
}

type planner struct {
	Plan
	remarks
	setup   *Setup
	cluster *Cluster
	merge   bool
	// moved has the file's users, and those of an earlier run. existing has all of the cluster's.
	moved    []string
	existing map[string]api.MQTTTargetUser
}

// Plan plans the import. Unless merge is set, the cluster's own users get none of the file's ACLs,
// and imported users none of the cluster's.
func (s *Setup) Plan(cluster *Cluster, merge bool) *Plan {
	p := &planner{setup: s, cluster: cluster, merge: merge, remarks: slices.Clone(s.remarks), existing: map[string]api.MQTTTargetUser{}}
	for _, u := range cluster.Users {
		p.existing[u.Name] = u
	}
	p.planUsers()
	p.reportRemovedUsers()
	p.planACLs()
	p.planBridges()
	p.checkCluster()
	p.checkListeners()
	slices.SortFunc(p.remarks, func(a, b Remark) int {
		return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line), cmp.Compare(a.Text, b.Text))
	})
	p.Remarks = slices.Compact(p.remarks)
	return &p.Plan
}

func (p *planner) planUsers() {
	patterns := slices.ContainsFunc(p.setup.rules, func(r rule) bool { return strings.Contains(r.Filter, "{user}") })
	for _, u := range p.setup.users {
		switch old, exists := p.existing[u.name]; {
		case !exists:
			p.Users = append(p.Users, api.MQTTImportUser{Name: u.name, Hash: u.hash})
		case old.Imported == u.parameters:
			p.PresentUsers++
		default:
			p.note(u.Position, "user %q already exists, and keeps its password; to import this one, delete the user first", u.name)
			continue
		}
		p.moved = append(p.moved, u.name)
		if patterns && strings.Contains(u.name, "/") {
			p.note(u.Position, "user %q gets no right from a pattern with %%u, because its name has a slash", u.name)
		}
	}
	if p.setup.anonymous {
		p.moved = append(p.moved, anonymous)
	}
}

// reportRemovedUsers names the imported users that Mosquitto no longer accepts.
func (p *planner) reportRemovedUsers() {
	listed := map[string]bool{}
	for _, u := range p.setup.users {
		listed[u.name] = true
	}
	for _, u := range p.cluster.Users {
		if u.Imported != "" && !listed[u.Name] {
			p.note(p.setup.passwordFile, "user %q of an earlier import is not in the password file, but can still log in: remove it with `cairn user delete`", u.Name)
		}
	}
}

// restrictedUsers returns the users that get the file's denials. Those of an earlier import are
// among them even if their passwords have changed, because they keep that import's rights.
func (p *planner) restrictedUsers() map[string]bool {
	users := setOf(p.moved)
	for _, u := range p.cluster.Users {
		if u.Imported != "" {
			users[u.Name] = true
		}
	}
	for _, a := range p.cluster.ACLs {
		if _, exists := p.existing[a.User]; exists && a.Mosquitto != "" {
			users[a.User] = true
		}
	}
	return users
}

func (p *planner) planACLs() {
	restricted := p.restrictedUsers()
	patternUsers := map[string][]string{allow: p.moved, deny: slices.Sorted(maps.Keys(restricted))}
	moved, have, wanted := setOf(p.moved), setOf(p.cluster.ACLs), map[api.MQTTACL]bool{}
	// An ACL for * would also reach the users that did not come from this broker.
	others := !p.merge && slices.ContainsFunc(p.cluster.Users, func(u api.MQTTTargetUser) bool { return !u.Admin && !moved[u.Name] })
	for _, r := range p.rules() {
		_, exists := p.existing[r.User]
		users := []string{r.User}
		switch {
		case have[r.MQTTACL], moved[r.User], p.merge && exists, r.Permission == deny && restricted[r.User]:
		case r.User == everyone && others:
			p.note(r.Position, "the cluster has other users or passwords than the file, so this applies only to the imported users; --merge applies it to all")
			users = patternUsers[r.Permission]
		case r.User != everyone:
			p.note(r.Position, "the line is left out, because %s", p.whyNotMoved(r.User))
			continue
		}
		for _, r.User = range users {
			switch {
			case wanted[r.MQTTACL]:
			case have[r.MQTTACL]:
				p.PresentACLs++
			case len(p.ACLs) <= int(p.cluster.ACLsMax): // checkCluster refuses more
				p.ACLs = append(p.ACLs, r.MQTTACL)
			default:
				continue
			}
			wanted[r.MQTTACL] = true
		}
	}
	slices.SortStableFunc(p.ACLs, func(a, b api.MQTTACL) int { return cmp.Compare(b.Permission, a.Permission) }) // deny first
	p.reportOtherACLs(restricted, wanted)
}

// rules returns the ACL file's rules. Without that file, Mosquitto allows everything, which takes
// ACLs in a cluster that enforces them.
func (p *planner) rules() []rule {
	if p.setup.aclFile != (Position{}) || !p.cluster.EnforcesACLs || len(p.moved) == 0 {
		return p.setup.rules
	}
	p.note(Position{}, "Mosquitto has no acl_file, so its clients get ACLs that allow every topic")
	all := func(operation string) rule {
		return rule{MQTTACL: api.MQTTACL{User: everyone, Permission: allow, Operation: operation, Filter: "#"}}
	}
	return []rule{all(read), all(write)}
}

func (p *planner) whyNotMoved(name string) string {
	if name == anonymous {
		return "topic lines before the first user are for anonymous clients, which Mosquitto refuses"
	}
	if p.existing[name].Imported != "" {
		return "user " + name + " was imported with another password; --merge gives it these rights"
	}
	if _, exists := p.existing[name]; exists {
		return "user " + name + " is one of the cluster's own; --merge gives it these rights"
	}
	return "user " + name + " is not imported; create that user, and run the import with --merge"
}

// reportOtherACLs finds the cluster's ACLs that give the moved clients more than Mosquitto does.
func (p *planner) reportOtherACLs(moved map[string]bool, wanted map[api.MQTTACL]bool) {
	if p.merge || p.setup.aclFile == (Position{}) {
		return
	}
	for _, a := range p.cluster.ACLs {
		_, exists := p.existing[a.User]
		const text = "the cluster has an ACL that the file lacks, and that lets %s %s %s: remove it with `cairn acl remove`, or accept it with --merge"
		switch {
		case a.Permission == deny || wanted[a] || (a.User != everyone && !moved[a.User]):
		case len(p.Users) > 0 && !exists && a.User != anonymous:
			p.block(Position{}, text, a.User, a.Operation, a.Filter)
		default:
			p.note(Position{}, text, a.User, a.Operation, a.Filter)
		}
	}
}

func (p *planner) planBridges() {
	for _, b := range p.setup.bridges {
		switch fault := p.cluster.InvalidBridges[b.Name]; {
		case slices.Contains(p.cluster.Connectors, b.Name):
			p.note(b.Position, "a connector named %s already exists, and keeps its settings", b.Name)
			p.PresentBridges++
		case fault != "":
			p.note(b.Position, "bridge %q is left out: %s", b.Name, fault)
		default:
			p.Bridges = append(p.Bridges, b.ConnectorCreation)
		}
	}
}

func (p *planner) checkCluster() {
	c := p.cluster
	if count := len(c.Users) + len(p.Users); len(p.Users) > 0 && c.UsersMax > 0 && count > int(c.UsersMax) {
		p.block(Position{}, "the cluster would have %d users, and the limit is %d: give the nodes more memory with --memory", count, c.UsersMax)
	}
	if len(c.ACLs)+len(p.ACLs) > int(c.ACLsMax) {
		p.block(p.setup.aclFile, "the cluster would have more than %d MQTT ACLs: replace the lines of single users with patterns", c.ACLsMax)
	}
	switch {
	case len(c.Users) > 0 || len(p.Users) == 0:
	case c.LocksCallerOut:
		p.block(Position{}, "the HTTP port requires a login once a user exists: first run `cairn user create NAME --role admin`, and log in with --user")
	default:
		p.note(Position{}, "the HTTP port requires a login once a user exists, so create an admin with `cairn user create NAME --role admin`")
	}
}

// checkListeners compares who can connect, and whether the ACLs would have an effect.
func (p *planner) checkListeners() {
	s, c := p.setup, p.cluster
	plain := func(l *listener) bool { return !l.options["certfile"].isSet() }
	enable := "`cairn security enable"
	if slices.ContainsFunc(s.listeners, plain) {
		enable += " --no-tls"
	}
	if s.anonymous {
		enable += " --no-authentication"
	}
	enable += "`"
	switch {
	case !c.Listening:
		p.block(Position{}, "no node accepts MQTT clients: start one with --mqtt-listen, on another port while Mosquitto runs on the same machine")
		return
	case s.aclFile == Position{}:
	case !c.EnforcesACLs:
		p.block(s.aclFile, "the cluster does not enforce ACLs, so every client could use every topic: create an admin, and run %s", enable)
	case c.OpenWithoutACLs && len(c.ACLs)+len(p.ACLs) == 0:
		p.block(s.aclFile, "the file allows nothing, but the cluster allows everything while it has no MQTT ACL: unset allow.everyone.if.no.acl.found")
	}
	switch {
	case c.AllowsAnonymous && !s.anonymous:
		p.block(Position{}, "Mosquitto refuses clients without a login, but the cluster accepts them: start the nodes with --mqtt-login required, or run %s", enable)
	case s.anonymous && !c.AllowsAnonymous:
		p.note(Position{}, "Mosquitto accepts clients without a login, but the cluster refuses them")
	case s.anonymous && s.passwordFile == (Position{}) && len(c.Users) > 0:
		p.note(Position{}, "Mosquitto accepts any user name, but the cluster has users, and so refuses clients that send an unknown name")
	}
	secure := func(l *listener) bool { return !plain(l) }
	switch {
	case c.RequiresTLS && slices.ContainsFunc(s.listeners, plain):
		p.note(Position{}, "Mosquitto accepts clients without TLS, but the cluster refuses them; to allow them, run %s", enable)
	case !c.RequiresTLS && !slices.ContainsFunc(s.listeners, plain):
		p.note(Position{}, "Mosquitto requires TLS, but the cluster also accepts plain text; `cairn security enable` changes that")
	}
	if !c.OwnCertificate && slices.ContainsFunc(s.listeners, secure) {
		p.note(Position{}, "the node has no mqtt-certificate yet, so devices that verify Mosquitto's certificate will reject it")
	}
}

func setOf[T comparable](items []T) map[T]bool {
	set := make(map[T]bool, len(items))
	for _, item := range items {
		set[item] = true
	}
	return set
}
