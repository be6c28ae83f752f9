//go:build mqtt

package mqtt

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"

	"cairn/test/harness"
)

// footprint returns the numbers of a node's goroutines for MQTT, its TCP listeners, and its files
// that mention the private log or a znode of these services.
func footprint(t *testing.T, n *harness.Node) (counts [3]int) {
	response, err := n.Request("GET", "/debug/pprof/goroutine?debug=2", "", nil)
	harness.Must(t, err)
	defer response.Body.Close()
	stacks, _ := io.ReadAll(response.Body)
	ours := regexp.MustCompile(`/mqtt|floating|control/listener|websocket`)
	for stack := range strings.SplitSeq(string(stacks), "\n\n") {
		if ours.MatchString(stack) {
			counts[0]++
		}
	}
	counts[1] = strings.Count(harness.Output(t, "", "ss", "-tlnp"), fmt.Sprintf("pid=%d,", n.PID()))
	const search = `find "$0" -iname '*mqtt*'; grep -rlE '__cairn_mqtt|/mqtt|/floating' "$0" || [ $? = 1 ]`
	counts[2] = strings.Count(harness.Output(t, "", "sh", "-c", search, n.Data()), "\n")
	return counts
}

func TestNoCostWhileOff(t *testing.T) {
	c := &cluster{Cluster: harness.StartCluster(t, harness.Config{}), t: t}
	n := c.Nodes[0]
	n.CLI("acl", "list", "--mqtt")
	n.CLI("export")
	n.TryCLI("", "doctor")
	harness.Must(t, n.API("GET", "/mqtt", nil, nil))
	if got := footprint(t, n); got != [3]int{0, 3, 0} {
		t.Errorf("goroutines, ports and files with MQTT off: %v, want only the 3 usual ports", got)
	}

	// The same measurement finds MQTT when it is on.
	address := harness.Address(t)
	n.Configure(fmt.Sprintf("mqtt-listen = [%q, %q]", harness.Address(t), address))
	c.Restart()
	harness.Must(t, connect(t, address, login{user: "factory", password: "default"}).publish("a"))
	if got := footprint(t, n); got[0] == 0 || got[1] != 5 || got[2] == 0 {
		t.Errorf("goroutines, ports and files with MQTT on: %v", got)
	}
}
