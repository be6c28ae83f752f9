package rights

import (
	"math/rand/v2"
	"strings"
	"testing"

	v1 "cairn/engine/api"
	"cairn/engine/format/mqtttopic"
)

// mosquittoAllows follows mosquitto_acl_check_default of Mosquitto 2.0: first the client's topic
// lines, then the patterns, and in each group the denials first.
func mosquittoAllows(rules []v1.MQTTACL, user, client, name string) bool {
	for _, kind := range []string{TopicLine, PatternLine} {
		if kind == PatternLine && strings.ContainsAny(user+client, "+#") {
			return false
		}
		for _, permission := range []string{Deny, Allow} {
			for _, a := range rules {
				filter := strings.NewReplacer(userLevel, user, clientLevel, client).Replace(a.Filter)
				applies := a.Mosquitto == kind && a.Permission == permission && (user != "" || !strings.Contains(a.Filter, userLevel))
				if applies && mqtttopic.Match(filter, name) {
					return permission == Allow
				}
			}
		}
	}
	return false
}

func TestImportedACLsAreExactAndNeverWider(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	names := paths(3, mqtttopic.CheckName, "a", "ann", "c1", "x-c1", "$SYS")
	for range 150 {
		var rules []v1.MQTTACL
		for range 5 {
			a := v1.MQTTACL{Permission: pick(Allow, Allow, Deny), Operation: Read, Mosquitto: pick(TopicLine, PatternLine, PatternLine)}
			levels := []string{"a", "+", "$SYS", "ann"}
			if a.Mosquitto == PatternLine {
				levels = append(levels, userLevel, clientLevel, "x-"+clientLevel)
			}
			a.Filter = pick("#", pick(levels...)+"/#", pick(levels...)+"/"+pick(levels...), pick(levels...)+"/"+pick(levels...)+"/#")
			rules = append(rules, a)
		}
		set := ruleSet{rules}
		user, client := pick("ann", "ann", "", "a/a", "+"), pick("c1", "c1", "ann", "a/ann", "#", "a+", "$SYS")
		who, anyClient := newSubject(user, client), newSubject(user, "")
		anyClient.anyClient = true
		ordinary := !strings.ContainsAny(user+client, "/$")
		for _, name := range names {
			got, want := set.allows(&who, Read, name), mosquittoAllows(rules, user, client, name)
			if got != want && (got || ordinary) {
				t.Fatalf("%v: user %q with the ID %q reads %q: %t, but in Mosquitto %t", rules, user, client, name, got, want)
			}
			if got && !set.allows(&anyClient, Read, name) {
				t.Fatalf("%v: %q is not queued for user %q with the ID %q", rules, name, user, client)
			}
		}
	}
}

func TestAClientIDCannotWidenARight(t *testing.T) {
	set := ruleSet{{{Permission: Allow, Operation: Write, Filter: "{client}/out"}, {Permission: Allow, Operation: Write, Filter: "{user}.{client}"}}}
	for c, want := range map[[2]string]bool{
		{"c1", "c1/out"}: true, {"c1", "ann.c1"}: true, {"{user}", "{user}/out"}: true, {"c1", "c2/out"}: false, {"c1", "ann.c12"}: false,
		{"+", "c1/out"}: false, {"#", "c1/out"}: false, {"c1/x", "c1/x/out"}: false, {"$SYS", "$SYS/out"}: false, {"", "/out"}: false,
		{"{user}", "ann/out"}: false, {"c1", "{client}/out"}: false,
	} {
		if got := set.allows(new(newSubject("ann", c[0])), Write, c[1]); got != want {
			t.Errorf("the ID %q may write %q: %t", c[0], c[1], got)
		}
	}
}

func TestExtendedACLs(t *testing.T) {
	plain := v1.MQTTACL{User: "*", Permission: Allow, Operation: Read, Filter: "a/{user}/#"}
	imported, client, part := plain, plain, plain
	imported.Mosquitto, client.Filter, part.Filter = PatternLine, "a/{client}", "x-{user}"
	if NameOf(imported) == NameOf(plain) {
		t.Error("an imported ACL has the name of a plain one")
	}
	for _, a := range []v1.MQTTACL{imported, client, part} {
		if err := Validate(a); err != nil {
			t.Errorf("%v: %v", a, err)
		}
	}
}
