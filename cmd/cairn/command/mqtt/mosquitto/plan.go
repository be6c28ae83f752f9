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
	// moved has the file's users, and those of an earlier run. existing has the cluster's that stay.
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
	p.checkAccess()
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
		case old.Generated:
			p.Users = append(p.Users, api.MQTTImportUser{Name: u.name, Hash: u.hash})
			p.replaceGenerated(u)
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

// replaceGenerated plans that an imported user takes the name of the generated admin.
func (p *planner) replaceGenerated(u user) {
	delete(p.existing, u.name)
	const text = "user %q replaces the generated admin, and has no role%s"
	switch {
	case p.cluster.Caller == u.name:
		p.block(u.Position, text, u.name, ", so this command would lose its login: create an admin with `cairn user create NAME --role admin`, and log in as that user")
	case p.cluster.HasPolicy && !p.hasAdmin():
		p.block(u.Position, text, u.name, ", but the security policy needs an admin: first run `cairn user create NAME --role admin`")
	default:
		p.note(u.Position, text, u.name, "")
	}
}

// hasAdmin reports whether the cluster has an admin that the import keeps.
func (p *planner) hasAdmin() bool {
	return slices.ContainsFunc(p.cluster.Users, func(u api.MQTTTargetUser) bool { return p.existing[u.Name].Admin })
}

// hasOwnUsers reports whether the cluster has a user besides the generated admin.
func (c *Cluster) hasOwnUsers() bool {
	return slices.ContainsFunc(c.Users, func(u api.MQTTTargetUser) bool { return !u.Generated })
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
// ACLs wherever the cluster enforces them.
func (p *planner) rules() []rule {
	if p.setup.aclFile != (Position{}) || !p.needsACLs() || len(p.moved) == 0 {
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
	if count := len(p.existing) + len(p.Users); len(p.Users) > 0 && c.UsersMax > 0 && count > int(c.UsersMax) {
		p.block(Position{}, "the cluster would have %d users, and the limit is %d: give the nodes more memory with --memory", count, c.UsersMax)
	}
	if len(c.ACLs)+len(p.ACLs) > int(c.ACLsMax) {
		p.block(p.setup.aclFile, "the cluster would have more than %d MQTT ACLs: replace the lines of single users with patterns", c.ACLsMax)
	}
	switch {
	case c.hasOwnUsers() || len(p.Users) == 0:
	case c.LocksCallerOut && p.hasAdmin():
		p.block(Position{}, "the HTTP port requires a login once a user exists: log in with --user admin, whose password `cairn user initial-password` prints")
	case c.LocksCallerOut:
		p.block(Position{}, "the HTTP port requires a login once a user exists: first run `cairn user create NAME --role admin`, and log in with --user")
	case p.hasAdmin():
		p.note(Position{}, "the HTTP port requires a login once a user exists, also on its own machine; `cairn user initial-password` prints the admin's password")
	default:
		p.note(Position{}, "the HTTP port requires a login once a user exists, so create an admin with `cairn user create NAME --role admin`")
	}
}

func setOf[T comparable](items []T) map[T]bool {
	set := make(map[T]bool, len(items))
	for _, item := range items {
		set[item] = true
	}
	return set
}
