package mqtt

import (
	"fmt"
	"strings"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/mqtt/mosquitto"
	"cairn/engine/api"
	"cairn/platform/plaintext"
)

// importReport is the output of `cairn mqtt import --json`. Its lists have what the cluster lacked.
type importReport struct {
	Applied  bool               `json:"applied"`
	Refused  bool               `json:"refused"`
	Users    []string           `json:"users"`
	ACLs     []api.MQTTACL      `json:"acls"`
	Bridges  []string           `json:"bridges"`
	Retained *retainedReport    `json:"retained,omitempty"`
	Remarks  []mosquitto.Remark `json:"remarks"`
}

type retainedReport struct {
	Found    int  `json:"found"`
	Complete bool `json:"complete"`
	Missing  int  `json:"missing"`
	Kept     int  `json:"kept"`
	Stale    int  `json:"stale"`
}

func (i *importer) report(applied bool) importReport {
	r := importReport{
		Applied: applied, Refused: i.plan.Blocked(), Users: []string{}, Bridges: []string{},
		ACLs: append([]api.MQTTACL{}, i.plan.ACLs...), Remarks: append([]mosquitto.Remark{}, i.plan.Remarks...),
	}
	for _, u := range i.plan.Users {
		r.Users = append(r.Users, u.Name)
	}
	for _, b := range i.plan.Bridges {
		r.Bridges = append(r.Bridges, b.Name)
	}
	if d := &i.difference; i.copied != nil {
		r.Retained = &retainedReport{len(i.copied.Messages), i.copied.Proof != "", len(d.Missing), len(d.Kept), len(d.Stale)}
	}
	return r
}

func (i *importer) printPlan(out cli.Printer) {
	p, users := i.plan, i.report(false).Users
	item := func(format string, args ...any) { out.Line("  " + plaintext.EscapeName(fmt.Sprintf(format, args...))) }
	out.Line(fmt.Sprintf("Users: %d to create, %d already imported", len(users), p.PresentUsers))
	for _, name := range users {
		item("%s", name)
	}
	out.Line(fmt.Sprintf("ACLs: %d to create, %d already present", len(p.ACLs), p.PresentACLs))
	for _, a := range p.ACLs {
		item("%s %s %s %s", a.Permission, a.User, a.Operation, a.Filter)
	}
	out.Line(fmt.Sprintf("Bridges: %d to create as paused connectors, %d already present", len(p.Bridges), p.PresentBridges))
	for _, b := range p.Bridges {
		item("%s to %s: %s", b.Name, b.Config["url"], strings.ReplaceAll(b.Config["mqtt.topics"], "\n", ", "))
	}
	i.printRetained(out, item)
	for _, blocks := range []bool{false, true} {
		heading := map[bool]string{false: "Not taken over, or different in cairn:", true: "The import is refused:"}[blocks]
		for _, r := range p.Remarks {
			if r.Blocks != blocks {
				continue
			}
			if heading != "" {
				out.Line("\n" + heading)
			}
			heading = ""
			item("%s", r)
		}
	}
	out.Line("")
	if len(users) > 0 {
		cli.WarnFirstUser(i.command, users)
	}
}

func (i *importer) printRetained(out cli.Printer, item func(string, ...any)) {
	if i.copied == nil {
		out.Line("Retained messages: not read")
		return
	}
	d := &i.difference
	out.Line(fmt.Sprintf("Retained messages: %d to copy, %d already present", len(d.Missing), d.Equal))
	if i.copied.Proof != "" {
		item("Mosquitto has %d outside $SYS. These are all, because %s.", len(i.copied.Messages), i.copied.Proof)
	}
	if d.Kept != nil {
		item("Kept, because a client has published them to cairn: %s", cli.SomeNames(d.Kept))
	}
	switch {
	case d.Stale == nil:
	case i.prune:
		item("To delete, because Mosquitto no longer has them: %s", cli.SomeNames(d.Stale))
	default:
		item("Imported earlier, but no longer in Mosquitto (--prune deletes them): %s", cli.SomeNames(d.Stale))
	}
}

func (i *importer) printResult(out cli.Printer) {
	p := i.plan
	cli.Changed(i.command, "Imported %s, %s, %s and %s", cli.Count(len(p.Users), "user"), cli.Count(len(p.ACLs), "ACL"),
		cli.Count(len(p.Bridges), "bridge"), cli.Count(len(i.difference.Missing), "retained message"))
	if i.copied != nil {
		out.Line("The retained messages were read back from the cluster, and match.")
	}
	for _, b := range p.Bridges {
		out.Line("Once Mosquitto has stopped and the devices have reconnected, run `cairn connect resume " + b.Name + "`.")
	}
}
