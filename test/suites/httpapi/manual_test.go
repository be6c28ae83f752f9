//go:build httpapi

package httpapi

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"cairn/test/harness"
)

// block is a fenced example of the manual.
type block struct{ language, text string }

func blocksOf(t *testing.T, pages ...string) (all []block) {
	for _, page := range pages {
		text, err := os.ReadFile("../../../docs/use/" + page)
		harness.Must(t, err)
		for _, m := range regexp.MustCompile("(?ms)^```(\\w+)\n(.*?)^```").FindAllStringSubmatch(string(text), -1) {
			all = append(all, block{m[1], m[2]})
		}
	}
	if len(all) < 5 {
		t.Fatalf("found only %d examples in %s", len(all), pages)
	}
	return all
}

func TestTheCurlExamples(t *testing.T) {
	n := newNode(t, withAuthorizer(t)...)
	n.HTTP = "127.0.0.1:9600"
	n.start()
	blocks := blocksOf(t, "http-kafka.md")
	function, all := blocks[0].text, ""
	for _, b := range blocks[1:] {
		switch {
		case b.language != "sh":
		case strings.Contains(b.text, "/tail"): // it never ends, so let curl time out, with exit code 28
			script := function + "curl() { command curl --max-time 10 \"$@\" || [ $? = 28 ]; }\n" + b.text
			if out, _ := n.shell(script); !strings.Contains(out, "boiler") {
				t.Errorf("%sprints %q", b.text, out)
			}
		default:
			out, _ := n.shell(function + b.text)
			all += out
		}
	}
	if exported, _ := n.shell("cat sensors.csv"); !strings.Contains(exported, "71.5") || !strings.Contains(all, `"applied":true`) {
		t.Errorf("the export is %q, and the examples print:\n%s", exported, all)
	}
}

func TestTheCommandLineExamples(t *testing.T) {
	n := newNode(t)
	n.Kafka = "127.0.0.1:9092"
	n.start()
	blocks := blocksOf(t, "command-line.md", "files.md")
	samples := map[string]string{}
	for _, b := range blocks {
		samples[b.language] = b.text
	}
	n.Cluster.File("readings.csv", samples["text"])
	for _, b := range blocks {
		switch {
		case b.language == "sh" && strings.Contains(b.text, "cairn context"):
			n.contexts(b.text)
		case b.language == "sh":
			n.shell(b.text)
		case b.language == "console":
			for _, example := range strings.Split("\n"+b.text, "\n$ ")[1:] {
				command, want, _ := strings.Cut(example, "\n")
				if out, errs := n.shell(command); strings.TrimSpace(out+errs) != strings.TrimSpace(want) {
					t.Errorf("%s prints\n%s%sbut the manual shows\n%s", command, out, errs, want)
				}
			}
		}
	}
	if got, _ := n.shell("cairn consume copy --to-end"); got != samples["json"] {
		t.Errorf("the copy of the CSV file has\n%sbut the manual shows\n%s", got, samples["json"])
	}
}

// contexts runs the example for contexts against a cluster that requires TLS and a login.
func (n *node) contexts(example string) {
	plant := newNode(n.t).start()
	plant.Cluster.File("password", harness.Password+"\n")
	plant.shell("cairn topic create of-plant; cairn user create anna --role admin <password; cairn security enable --yes; cairn cluster ca >ca.pem")
	// The hosts of the example do not exist, and the default ports belong to the other node.
	example = strings.Replace(example, "--host node-1.lan,node-2.lan", "--bootstrap "+plant.Kafka+" <password", 1)
	out, _ := plant.shell("unset CAIRN_DATA; cairn topic create of-cloud --bootstrap " + n.Kafka + " >/dev/null\n" +
		"cairn context set cloud --bootstrap " + n.Kafka + "\n" + example)
	if before, after, _ := strings.Cut(out, "of-plant"); strings.Contains(before, "of-cloud") || !strings.Contains(after, "of-cloud") {
		n.t.Errorf("%sprints\n%s", example, out)
	}
}
