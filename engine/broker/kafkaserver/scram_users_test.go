package kafkaserver

import (
	"cmp"
	"encoding/base64"
	"errors"
	"slices"
	"testing"
	"time"

	"cairn/engine/auth"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// A real client makes, lists and deletes users, who then log in or do not.
func TestUsersThroughKafkasProtocol(t *testing.T) {
	r := withLogin(t, nil)
	if err := r.deps.Users.Alter(t.Context(), "anna", func(u auth.User) (auth.User, error) { return u.WithRole(auth.Admin), nil }); err != nil {
		t.Fatal(err)
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(r.address), kgo.SASL(mechanisms("anna", password)[auth.ScramSHA256]), kgo.RequestRetries(0))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	adm, ctx := kadm.NewClient(cl), t.Context()
	alter := func(name string, del []kadm.DeleteSCRAM, up []kadm.UpsertSCRAM, want error) {
		t.Helper()
		got, err := adm.AlterUserSCRAMs(ctx, del, up)
		if err != nil || len(got) != 1 || got[name].Err != want {
			t.Errorf("%s: %+v %v, want %v", name, got, err, want)
		}
	}
	up := func(name string, m kadm.ScramMechanism, iterations int32) kadm.UpsertSCRAM {
		return kadm.UpsertSCRAM{User: name, Mechanism: m, Iterations: iterations, Password: "java secret"}
	}
	alter("bert", nil, []kadm.UpsertSCRAM{up("bert", kadm.ScramSha256, 8192)}, nil)
	alter("bert", nil, []kadm.UpsertSCRAM{up("bert", kadm.ScramSha512, 4096)}, nil)
	alter("carl", nil, []kadm.UpsertSCRAM{{User: "carl", Mechanism: kadm.ScramSha256, Iterations: 4096, Salt: []byte("x"), SaltedPassword: []byte("short")}}, kerr.UnacceptableCredential)
	alter("..", nil, []kadm.UpsertSCRAM{up("..", kadm.ScramSha256, 4096)}, kerr.UnacceptableCredential)
	alter("carl", nil, []kadm.UpsertSCRAM{up("carl", kadm.ScramSha256, 4096), up("carl", kadm.ScramSha512, 4096)}, kerr.DuplicateResource)
	alter("carl", []kadm.DeleteSCRAM{{User: "carl", Mechanism: kadm.ScramSha256}}, nil, kerr.ResourceNotFound)
	for name, m := range mechanisms("bert", "java secret") {
		if err := requestAs(t, r.address, m); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}

	all, err := adm.DescribeUserSCRAMs(ctx)
	if err != nil || len(all) != 2 || !slices.Equal(all["bert"].CredInfos, []kadm.CredInfo{{Mechanism: kadm.ScramSha256, Iterations: 8192}, {Mechanism: kadm.ScramSha512, Iterations: 4096}}) {
		t.Errorf("%+v %v", all, err)
	}
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	for _, name := range []string{"carl", "bert", "anna", "bert"} {
		u := kmsg.NewDescribeUserSCRAMCredentialsRequestUser()
		u.Name = name
		req.Users = append(req.Users, u)
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil || len(resp.Results) != 3 {
		t.Fatalf("%+v %v", resp, err)
	}
	for i, want := range []int16{kerr.ResourceNotFound.Code, kerr.DuplicateResource.Code, codeNone} {
		if got := resp.Results[i]; got.ErrorCode != want {
			t.Errorf("%s: %d, want %d", got.User, got.ErrorCode, want)
		}
	}

	alter("bert", []kadm.DeleteSCRAM{{User: "bert", Mechanism: kadm.ScramSha256}}, nil, nil)
	for name, ok := range map[string]bool{auth.ScramSHA256: false, auth.ScramSHA512: true, auth.Plain: true} {
		if err := requestAs(t, r.address, mechanisms("bert", "java secret")[name]); (err == nil) != ok {
			t.Errorf("%s without its credential: %v", name, err)
		}
	}
	alter("bert", []kadm.DeleteSCRAM{{User: "bert", Mechanism: kadm.ScramSha512}}, nil, nil)
	if _, ok := r.deps.Users.Find("bert"); ok {
		t.Error("a user without any credential is there")
	}
}

// Whoever gives an admin another password can become that admin. So only admins do, whatever ACLs
// allow, and where there are none. A token of somebody else is another way to the same.
func TestOnlyAdminsPassForOthers(t *testing.T) {
	users := auth.New(new(auth.Memory))
	users.Tokens = auth.NewDelegations(new(auth.Memory), auth.DelegationRules{Key: "k", Last: time.Hour, Each: time.Hour})
	for name, role := range map[string]auth.Role{"anna": auth.NoRole, "bert": auth.NoRole, "eve": auth.Viewer, "root": auth.Admin} {
		if err := users.Create(t.Context(), name, password, role, false); err != nil {
			t.Fatal(err)
		}
	}
	open := newRig(t, func(c *rigConfig) {
		c.deps.Users = users
		c.config.Listeners = []ListenerConfig{{Name: "SASL_PLAINTEXT", Address: "127.0.0.1:0", Login: auth.Mechanisms}}
	})
	judged := newACLRig(t)
	judged.only([]string{"alter cluster"}, "")
	for name, c := range map[string]struct {
		r    *rig
		who  string
		whom string
		want error
	}{
		"an admin, by a user":                     {open, "anna", "root", kerr.ClusterAuthorizationFailed},
		"a viewer, by a user":                     {open, "anna", "eve", kerr.ClusterAuthorizationFailed},
		"a super user, by a user who may do much": {judged.rig, "anna", "boss", kerr.ClusterAuthorizationFailed},
		"an admin, by a user who may do much":     {judged.rig, "anna", "root", kerr.ClusterAuthorizationFailed},
		"a user, by another":                      {open, "anna", "bert", kerr.ClusterAuthorizationFailed},
		"a user, by another who may do much":      {judged.rig, "anna", "anna", nil},
		"a viewer, by an admin":                   {open, "root", "eve", nil},
		"an admin, by an admin who is judged":     {judged.rig, "root", "root", nil},
	} {
		cl, err := kgo.NewClient(kgo.SeedBrokers(c.r.address), kgo.SASL(mechanisms(c.who, password)[auth.Plain]), kgo.RequestRetries(0))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		adm := kadm.NewClient(cl)
		got, err := adm.AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: c.whom, Mechanism: kadm.ScramSha512}}, nil)
		if err = cmp.Or(err, got[c.whom].Err); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
		if c.r != open {
			continue
		}
		_, err = adm.CreateDelegationToken(t.Context(), kadm.CreateDelegationToken{Owner: &kadm.Principal{Type: "User", Name: c.whom}})
		if c.who == "root" && err != nil || c.who != "root" && !errors.Is(err, kerr.DelegationTokenAuthorizationFailed) {
			t.Errorf("a token of %s: %v", name, err)
		}
	}

	// An admin's token may be told to programs and to whoever may describe tokens.
	token, err := users.Tokens.Create(t.Context(), auth.Delegation{}.Of(users.Called("root")), 0, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	by := scram.Auth{User: token.ID, Pass: base64.StdEncoding.EncodeToString(users.Tokens.Secret(token)), IsToken: true}
	cl, err := kgo.NewClient(kgo.SeedBrokers(open.address), kgo.SASL(by.AsSha256Mechanism()), kgo.RequestRetries(0))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if _, err := kadm.NewClient(cl).AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: "root", Mechanism: kadm.ScramSha256}}, nil); !errors.Is(err, kerr.ClusterAuthorizationFailed) {
		t.Errorf("an admin, by a token of that admin: %v", err)
	}
}
