package main

import (
	"strings"
	"testing"

	"cairn/cmd/cairn/cli"
)

// ACLs are made, listed and removed on the machine of a node, and by admins.
func TestACLs(t *testing.T) {
	s := serveNode(t, map[string]string{"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"})
	t.Setenv("CAIRN_DATA", s.data) // where the commands find its socket
	for _, step := range []struct {
		line    string
		code    int
		reports string
	}{
		{"acl list", cli.ExitOK, "OPERATION"},
		{"cluster ca", cli.ExitOK, "BEGIN CERTIFICATE"}, // before there is a user, or a listener that needs it
		{"acl allow sensor-7 write describe --topic readings --topic site.*", cli.ExitOK, "Created 4 ACLs."},
		{"acl allow sensor-7 write --topic readings", cli.ExitOK, "Created 1 ACL."},
		{"acl deny * all --cluster --host 192.0.2.7", cli.ExitOK, "Created 1 ACL."},
		{"acl allow sensor-7 write", cli.ExitUsage, "no resource specified"},
		{"acl allow sensor-7 fly --topic readings", cli.ExitUsage, `unknown operation "fly"`},
		{"acl list", cli.ExitOK, "*         192.0.2.7  deny   all        cluster  kafka-cluster\nsensor-7  *          allow  describe   topic    readings\n"},
		{"acl list sensor-7", cli.ExitOK, "write      topic  site.*"},
		{"acl remove sensor-7 write --topic site.*", cli.ExitOK, "Removed 1 ACL."},
		{"acl remove sensor-7 --topic readings --topic site.*", cli.ExitOK, "Removed 3 ACLs."},
		{"acl remove * --cluster", cli.ExitOK, "Removed 1 ACL."},
		{"acl remove * --cluster", cli.ExitOK, "Removed 0 ACLs."},
		{"acl allow bert read --topic readings* --group g", cli.ExitOK, "Created 2 ACLs."},
		{"acl allow anna read --topic readings", cli.ExitOK, "Created 1 ACL."},
		{"acl allow anna read --topic readings", cli.ExitOK, `Note: the cluster has no user "anna".`},
		{"acl allow anna read --topic readings --json", cli.ExitOK, `{"created":1,"user":"anna"}`},
		{"acl remove bert write", cli.ExitOK, "Removed 0 ACLs."},
		{"acl remove bert", cli.ExitOK, "Removed 2 ACLs."},
		{"acl allow dev all --mqtt p/#", cli.ExitOK, "Created 2 MQTT ACLs."},
		{"acl allow dev write --topic readings", cli.ExitOK, "Created 1 ACL."},
		{"acl list dev", cli.ExitOK, "readings\n\nMQTT ACLs:\nUSER  RULE   OPERATION  FILTER\ndev   allow  read       p/#\n"},
		{"acl list dev --json", cli.ExitOK, `"user":"dev"}` + "\ncairn: this list lacks 2 MQTT ACLs"},
		{"acl remove dev describe", cli.ExitOK, "Removed 0 ACLs."},
		{"acl remove dev --host 192.0.2.7", cli.ExitOK, "Removed 0 ACLs."},
		{"acl remove dev read --all-kafka", cli.ExitOK, "Removed 0 ACLs."},
		{"acl remove dev read", cli.ExitOK, "Removed 0 ACLs and 1 MQTT ACL."},
		{"acl remove dev", cli.ExitOK, "Removed 1 ACL and 1 MQTT ACL."},
		{"acl remove dev --all-mqtt", cli.ExitOK, "Removed 0 MQTT ACLs."},
		{"acl list", cli.ExitOK, "anna"},
		{"acl list --bootstrap " + s.at["kafka"].String(), cli.ExitFailed, "ask an admin to grant the permission"},
	} {
		got := cairn("", strings.Fields(step.line)...)
		if got.code != step.code || !strings.Contains(got.out+got.errs, step.reports) {
			t.Errorf("%s: %d\n%s%s\nwant %d, %q", step.line, got.code, got.out, got.errs, step.code, step.reports)
		}
	}
}

func TestMQTTACLsNeedNoKafkaAuthorizer(t *testing.T) {
	t.Setenv("CAIRN_DATA", serveNode(t, nil).data)
	for _, step := range []struct {
		line    string
		code    int
		reports string
	}{
		{"acl allow dev all --mqtt p/#", cli.ExitOK, "Created 2 MQTT ACLs."},
		{"acl list dev", cli.ExitFailed, "p/#"},
		{"acl remove dev", cli.ExitOK, "Removed 0 ACLs and 2 MQTT ACLs."},
		{"acl remove dev", cli.ExitFailed, "SECURITY_DISABLED"},
	} {
		got := cairn("", strings.Fields(step.line)...)
		if got.code != step.code || !strings.Contains(got.out+got.errs, step.reports) {
			t.Errorf("%s: %d\n%s%s\nwant %d, %q", step.line, got.code, got.out, got.errs, step.code, step.reports)
		}
	}
}
