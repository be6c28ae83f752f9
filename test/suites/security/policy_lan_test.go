//go:build security

package security

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"cairn/test/harness"
	"cairn/test/nodes/box"
	"cairn/test/nodes/process"
)

// policyLAN is a network of machines, each a network namespace, so that nodes can run with their
// default ports. The test process is a further machine on that network.
type policyLAN struct {
	t     *testing.T
	dir   string
	nodes map[int]*process.Process
}

// policyInsideLAN is set in the environment of a test that runs in its own namespaces.
const policyInsideLAN = "TEST_CAIRN_INSIDE_LAN"

// newPolicyLAN runs the calling test again in new network and mount namespaces, and returns nil
// after that run. Within that run it returns a network with the given number of machines. The
// environment function prepares whatever needs the real network.
func newPolicyLAN(t *testing.T, machines int, environment func() []string) *policyLAN {
	if os.Getenv(policyInsideLAN) == "" {
		if os.Geteuid() != 0 {
			t.Fatal("network namespaces require root")
		}
		cmd := exec.CommandContext(t.Context(), "unshare", "--net", "--mount", os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
		cmd.Env = append(append(os.Environ(), environment()...), policyInsideLAN+"=1", "TEST_CAIRN_BINARY="+harness.Binary(t))
		out, err := cmd.CombinedOutput()
		t.Logf("%s", out)
		harness.Must(t, err)
		return nil
	}
	l := &policyLAN{t: t, dir: t.TempDir(), nodes: map[int]*process.Process{}}
	script := "mount -t tmpfs none /run; ip link set lo up; ip link add lan type bridge mcast_snooping 0; ip address add 198.18.0.100/24 dev lan; ip link set lan up\n"
	for m := 1; m <= machines; m++ {
		harness.Must(t, os.Mkdir(l.home(m), 0o700))
		l.nodes[m] = &process.Process{}
		harness.ShowLog(t, fmt.Sprint("machine ", m), filepath.Join(l.home(m), "cairn.log"))
		t.Cleanup(l.nodes[m].Kill)
		script += fmt.Sprintf("ip netns add m%[1]d; ip link add p%[1]d type veth peer name eth0 netns m%[1]d; ip link set p%[1]d master lan up\n"+
			"ip -n m%[1]d link set lo up; ip -n m%[1]d link set eth0 up; ip -n m%[1]d address add %[2]s/24 dev eth0\n", m, l.host(m))
	}
	_, err := harness.Run(exec.Command("sh", "-e"), script)
	harness.Must(t, err)
	return l
}

func (l *policyLAN) host(m int) string { return fmt.Sprint("198.18.0.", m) }
func (l *policyLAN) home(m int) string { return filepath.Join(l.dir, fmt.Sprint(m)) }

// on returns the command line that runs a program in a machine's home directory.
func (l *policyLAN) on(m int, args ...string) []string {
	return append([]string{"nsenter", fmt.Sprint("--net=/run/netns/m", m), "env", "-C", l.home(m)}, args...)
}

// start runs `cairn start` on a machine. It first stops the node that runs there, if any.
func (l *policyLAN) start(m int, binary string, flags ...string) {
	if n := l.nodes[m]; n.Running() {
		harness.Must(l.t, n.Stop(n.PID(), harness.Timeout))
	}
	harness.Must(l.t, l.nodes[m].Start(filepath.Join(l.home(m), "cairn.log"), nil, l.on(m, append([]string{binary, "start"}, flags...)...)...))
}

func (l *policyLAN) awaitReady(machines ...int) {
	for _, m := range machines {
		harness.Eventually(l.t, fmt.Sprint("machine ", m, " is ready"), func() error {
			if !box.Ready(l.host(m) + ":9600") {
				return fmt.Errorf("not ready")
			}
			return nil
		})
	}
}

// try runs a cairn command line on a machine.
func (l *policyLAN) try(m int, input, command string) (string, error) {
	args := l.on(m, append([]string{harness.Binary(l.t)}, strings.Fields(command)...)...)
	return harness.Run(exec.CommandContext(harness.Context(l.t), args[0], args[1:]...), input)
}

// run is like try, but fails the test if the command fails. The input is the shared password.
func (l *policyLAN) run(m int, command string) string {
	l.t.Helper()
	out, err := l.try(m, harness.Password, command)
	harness.Must(l.t, err)
	return out
}

// client runs a program on the test's own machine, in the network's directory.
func (l *policyLAN) client(input string, args ...string) (string, error) {
	cmd := exec.CommandContext(harness.Context(l.t), args[0], args[1:]...)
	cmd.Dir = l.dir
	return harness.Run(cmd, input)
}

func (l *policyLAN) file(name, content string) string {
	name = filepath.Join(l.dir, name)
	harness.Must(l.t, os.WriteFile(name, []byte(content), 0o600))
	return name
}

// kcatSettings saves the CA certificate and a user's settings for kcat, and returns the name of the
// settings file.
func (l *policyLAN) kcatSettings(m int, user string) string {
	l.file("ca.pem", l.run(m, "cluster ca"))
	return l.file(user+".conf", strings.Replace(l.run(m, "client-config --for librdkafka --user "+user), "=PASSWORD", "="+harness.Password, 1))
}
