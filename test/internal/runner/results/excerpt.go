package results

import (
	"regexp"
	"strings"
)

const (
	excerptsMax = 5
	tailLines   = 20
	// messagesMax and messageBytesMax limit what is shown of one failed test.
	messagesMax     = 5
	messageBytesMax = 1500
)

var (
	failedCheck = regexp.MustCompile(`(?m)^(.*FAIL|panic).*(\n.*){0,12}`)
	failedTest  = regexp.MustCompile(`--- FAIL: (\S+)`)
	// verboseEntry matches a change of the current test in the output of go test -v, or a message.
	verboseEntry = regexp.MustCompile(`(?m)^=== (?:RUN|CONT|NAME) +(\S*)|^    \S+\.go:\d+: .*(?:\n {8}.*)*`)
)

// excerpt returns the parts of a suite's output that explain its failure.
func excerpt(output string) string {
	if found := failedCheck.FindAllString(output, excerptsMax); found != nil {
		return strings.Join(append(found, lastMessages(output)...), "\n--\n")
	}
	lines := strings.Split(output, "\n")
	return strings.Join(lines[max(len(lines)-tailLines, 0):], "\n")
}

// lastMessages returns one text for each failed test, without the logs that harness.ShowLog prints.
// With -v, go test prints messages long before the result.
func lastMessages(output string) (texts []string) {
	messages, test := map[string][]string{}, ""
	for _, m := range verboseEntry.FindAllStringSubmatch(output, -1) {
		if strings.HasPrefix(m[0], "===") {
			test = m[1]
		} else if !strings.Contains(m[0], ": the end of the log of ") {
			messages[test] = append(messages[test], m[0][:min(len(m[0]), messageBytesMax)])
		}
	}
	for _, m := range failedTest.FindAllStringSubmatch(output, excerptsMax) {
		if all := messages[m[1]]; all != nil {
			texts = append(texts, m[1]+":\n"+strings.Join(all[max(len(all)-messagesMax, 0):], "\n"))
		}
	}
	return texts
}
