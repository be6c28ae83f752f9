package cluster

import (
	"encoding/json"
	"strings"
	"testing"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
)

func TestEvictNamesWhatTheDiskHolds(t *testing.T) {
	for _, test := range []struct {
		name, response string
		reports, omits []string
	}{
		{
			"no credentials", `{}`,
			[]string{"Removed node 3", "replaced the join secret", "cairn cluster secret", "all znodes", "session passwords"},
			[]string{"rotate-ca", "passwd", "token", "never started"},
		},
		{
			"all kinds", `{"ca_keys":1,"password_hashes":2,"zookeeper_users":["anna"],"delegation_tokens":1}`,
			[]string{"the CA's private key", "cairn security rotate-ca", "2 users", "cairn user passwd", "ZooKeeper as: anna", "delegation.token.secret.key"},
			[]string{"--cancel"},
		},
		{"an overlap", `{"ca_keys":2}`, []string{"both the old and the new CA", "rotate-ca --cancel"}, nil},
		{"unstarted nodes", `{"also_revoked":[4,7]}`, []string{"never started, which must join again: 4, 7"}, nil},
	} {
		var result api.NodeEviction
		var out strings.Builder
		if err := json.Unmarshal([]byte(test.response), &result); err != nil {
			t.Fatal(err)
		}
		if err := printEviction(cli.Printer{W: &out}, 3, describeEvictedDisk(api.ClusterEncryption{}, 3, true), result); err != nil {
			t.Fatal(err)
		}
		for _, text := range test.reports {
			if !strings.Contains(out.String(), text) {
				t.Errorf("%s: %q is missing from:\n%s", test.name, text, &out)
			}
		}
		for _, text := range test.omits {
			if strings.Contains(out.String(), text) {
				t.Errorf("%s: %q should not be in:\n%s", test.name, text, &out)
			}
		}
	}
}

func TestSecretAsJSONListsUnstartedNodes(t *testing.T) {
	for want, unstarted := range map[bool][]int32{true: {4, 7}, false: nil} {
		var out strings.Builder
		if err := printSecret(cli.Printer{W: &out, JSON: true}, api.JoinSecret{Secret: "s", Unstarted: unstarted}); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(strings.Fields(out.String()), ""); strings.Contains(got, `"unstarted":[4,7]`) != want || !strings.Contains(got, `"secret":"s"`) {
			t.Errorf("with the nodes %v: %s", unstarted, got)
		}
	}
}
