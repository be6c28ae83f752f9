//go:build mqtt

package mqtt

import (
	"fmt"
	"strings"
	"testing"

	"cairn/test/harness"
)

// A client that connects to an address other than loopback counts as another machine.
func TestEndingInheritedAccessEnforcesACLs(t *testing.T) {
	const ip, at = "198.51.100.1", "198.51.100.1:1883"
	harness.Output(t, "", "ip", "address", "replace", ip+"/32", "dev", "lo")
	c := harness.NewCluster(t, harness.Config{Binary: harness.ReleasedBinary(t, harness.PreviousRelease)})
	n := c.Nodes[0]
	n.Configure(fmt.Sprintf("mqtt-listen = %q", at))
	c.Start()
	for _, user := range []string{"sensor", "panel", "boiler"} {
		c.CreateUser(user)
	}
	c.CLI("acl", "allow", "boiler", "all", "--mqtt", "#")
	c.Stop(n)
	n.Use(harness.Binary(t))
	c.Start(n)

	secure := harness.Trusting(t, c.CLI("cluster", "ca"))
	secure.ServerName = "localhost"
	as := func(user string) login { return login{user: user, password: harness.Password, tls: secure} }
	anonymous, panel, sensor, boiler := connect(t, at, login{}), connect(t, at, as("panel")), connect(t, at, as("sensor")), connect(t, at, as("boiler"))
	harness.Must(t, panel.subscribe("plant/#", 0), anonymous.publish("a"), sensor.publish("plant/before"), boiler.subscribe("plant/#", 0))
	wantMessage(t, panel, "plant/before")
	listed := fmt.Sprint(n.TryCLI("", "security", "access", "end", "--dry-run"))
	for _, want := range []string{`read on "plant/#"`, `write on "plant/before"`, "not authenticated"} {
		if !strings.Contains(listed, want) || strings.Contains(listed, "boiler") {
			t.Fatalf("the list should have %s, and no user with an ACL:\n%s", want, listed)
		}
	}

	c.CLI("security", "access", "end", "--yes")
	wantClosed(t, anonymous)
	harness.Must(t, sensor.publish("plant/denied")) // MQTT 3 cannot refuse it
	c.CLI("mqtt", "publish", "plant/hidden", "x")
	wantMessage(t, boiler, "plant/hidden")
	c.CLI("acl", "allow", "panel", "read", "--mqtt", "plant/#")
	c.CLI("mqtt", "publish", "plant/after", "x")
	wantMessage(t, panel, "plant/after")
	awaitOutput(t, n, `user "sensor" could write to MQTT topic`, "doctor")
}
