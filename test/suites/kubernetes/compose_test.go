//go:build kubernetes

package kubernetes

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cairn/test/nodes/process"
)

// composeService is the part of `docker-compose config` that decides how a node is reached.
type composeService struct {
	Environment map[string]string
	Ports       []struct {
		Target    int
		Published string
	}
	Healthcheck struct{ Test []string }
}

// composeConfig resolves the Compose file with the given variables.
func composeConfig(variables ...string) (composeService, error) {
	out, err := try("", append(append([]string{"env"}, variables...), "docker-compose", "--file", "../../../packaging/compose/compose.yaml", "config", "--format", "json")...)
	var project struct{ Services map[string]composeService }
	if err == nil {
		err = json.Unmarshal([]byte(out), &project)
	}
	return project.Services["cairn"], err
}

// container is the Compose file's node on a machine of the LAN.
type container struct {
	process.Process
	name, data string
	service    composeService
}

// newContainer creates a machine at 10.51.0.N, and behind it a container network as Docker's default
// bridge has it: the same address on every machine, masquerading, and the published ports.
func newContainer(t *testing.T, n int, variables ...string) *container {
	machine, address := fmt.Sprintf("machine%d", n), fmt.Sprintf("10.51.0.%d", n)
	c := &container{name: fmt.Sprintf("container%d", n), data: t.TempDir()}
	var err error
	c.service, err = composeConfig(append(variables, "ADVERTISED_HOST="+address)...)
	must(t, err)
	attach(t, machine, "lan", address+"/24")
	shell(t, `ip netns add %[1]s; ip -n %[2]s link add docker0 type veth peer eth0 netns %[1]s
		ip -n %[2]s address add 172.18.0.1/16 dev docker0; ip -n %[2]s link set docker0 up
		ip -n %[1]s address add 172.18.0.2/16 dev eth0; ip -n %[1]s link set lo up; ip -n %[1]s link set eth0 up
		ip -n %[1]s route add default via 172.18.0.1
		ip netns exec %[2]s sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'`, c.name, machine)
	rules := "add table ip nat\nadd chain ip nat in { type nat hook prerouting priority -100; }\n" +
		"add chain ip nat out { type nat hook postrouting priority 100; }\nadd rule ip nat out ip saddr 172.18.0.0/16 masquerade\n"
	for _, p := range c.service.Ports {
		rules += fmt.Sprintf("add rule ip nat in ip daddr %s tcp dport %s dnat to 172.18.0.2:%d\n", address, p.Published, p.Target)
	}
	_, err = try(rules, "ip", "netns", "exec", machine, "nft", "-f", "-")
	must(t, err)
	t.Cleanup(func() {
		c.Kill()
		if b, _ := os.ReadFile(filepath.Join(c.data, "log")); t.Failed() {
			t.Logf("the end of the log of %s:\n%s", c.name, b[max(0, len(b)-6<<10):])
		}
	})
	return c
}

func (c *container) start(t *testing.T, secret string) {
	env := []string{"CAIRN_DATA=" + filepath.Join(c.data, "data"), "CAIRN_LAN=true", "CAIRN_MEMORY=128MiB"}
	c.service.Environment["CAIRN_SECRET_FILE"] = secret
	for name, value := range c.service.Environment {
		env = append(env, name+"="+value)
	}
	must(t, c.Start(filepath.Join(c.data, "log"), env, "ip", "netns", "exec", c.name, cairn, "start"))
}

func (c *container) exec(input string, args ...string) (string, error) {
	return try(input, append([]string{"ip", "netns", "exec", c.name, "env", "CAIRN_DATA=" + filepath.Join(c.data, "data"), cairn}, args...)...)
}

// setUp waits for the container's health check, and follows the manual to create an admin.
func (c *container) setUp(t *testing.T, a access) access {
	eventually(t, "the health check", func() error {
		_, err := c.exec("", c.service.Healthcheck.Test[2:]...)
		return err
	})
	a.password = "the admin's password"
	_, err := c.exec(a.password, "user", "create", "admin", "--role", "admin")
	must(t, err)
	a.ca, err = c.exec("", "cluster", "ca")
	must(t, err)
	return a
}

// The settings of the Compose file work for clients and nodes on other machines, through real NAT.
func TestCompose(t *testing.T) {
	if _, err := composeConfig(); err == nil || !strings.Contains(err.Error(), "ADVERTISED_HOST") {
		t.Errorf("without ADVERTISED_HOST: %v", err)
	}
	bridge(t, "lan", "10.51.0.254/24")
	newSecret := func(t *testing.T) string {
		return write(t, filepath.Join(t.TempDir(), "secret"), run(t, cairn, "cluster", "secret", "new"))
	}

	t.Run("one machine", func(t *testing.T) {
		c := newContainer(t, 9, "KAFKA_PORT=19092")
		c.start(t, newSecret(t))
		a := c.setUp(t, access{kafka: "10.51.0.9:19092"})
		login := []string{"--bootstrap", a.kafka, "--user", "admin", "--ca", write(t, filepath.Join(c.data, "ca.pem"), a.ca),
			"--password-file", write(t, filepath.Join(c.data, "password"), a.password)}
		run(t, append([]string{cairn, "produce", "readings", "21.5"}, login...)...)
		if out := run(t, append([]string{cairn, "consume", "readings", "--from-beginning", "--max", "1"}, login...)...); !strings.Contains(out, "21.5") {
			t.Errorf("consumed %q", out)
		}
		for client, want := range map[string]string{"java": a.kafka, "kazoo": "10.51.0.9:2181"} {
			if out, err := c.exec("", "client-config", "--user", "admin", "--for", client); err != nil || !strings.Contains(out, want) {
				t.Errorf("the settings for %s lack %s: %v\n%s", client, want, err, out)
			}
		}
	})

	t.Run("three machines", func(t *testing.T) {
		secret, join := newSecret(t), "JOIN=10.51.0.1:9601,10.51.0.2:19601,10.51.0.3:29601"
		all := []*container{
			newContainer(t, 1, join, "EXPECT=3"),
			newContainer(t, 2, join, "EXPECT=3", "KAFKA_PORT=19092", "LINK_PORT=19601"),
			newContainer(t, 3, join, "EXPECT=3", "KAFKA_PORT=29092", "LINK_PORT=29601"),
		}
		for _, c := range all {
			c.start(t, secret)
		}
		a := all[0].setUp(t, access{kafka: "10.51.0.1:9092", http: "10.51.0.1:9600"})
		l := startLoad(t, a)
		whole := func() {
			eventually(t, "all members", func() error { return a.checkMembers(3) })
			eventually(t, "all replicas", func() error { return checkReplicas(t.Context(), l.admin, 3, true) })
		}
		whole()
		l.phase(t, "lose a volume", guarded, func() {
			all[1].Kill()
			must(t, os.RemoveAll(filepath.Join(all[1].data, "data")))
			all[1].start(t, secret)
			eventually(t, "the new node", func() error { return probe("http://10.51.0.2:9600/readyz?replicas=in-sync") })
			whole()
		})
		l.phase(t, "restart all", unguarded, func() {
			for _, c := range all {
				c.Kill()
			}
			for _, c := range all {
				c.start(t, secret)
			}
			whole()
		})
		l.verify(t)
	})
}
