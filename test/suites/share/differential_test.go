//go:build share

package share

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"cairn/test/harness"
)

var (
	seeds       = flag.Int("share.seeds", 100, "number of request sequences to compare with Kafka")
	transcripts = flag.String("share.transcripts", "", "directory that keeps Kafka's responses, so that later runs need not start Kafka")
)

// script sends requests to a server, and returns a line for each: the request, " -> " and the response.
// Its topics and groups start with the given name.
type script func(s *server, name string) []string

// Kafka and cairn give the same responses to the same requests.
func TestSameAsKafka(t *testing.T) {
	cairn, kafka := startCairn(t, harness.Config{}), sync.OnceValue(func() *server { return startKafka(t) })
	// After a difference, the comparison continues only if a script's requests are independent.
	compare := func(name string, independent bool, run script) {
		t.Run(name, func(t *testing.T) {
			want := kept(t, name, func() []string { return run(kafka().in(t), name) })
			got := run(cairn.in(t), name)
			for i := range min(len(got), len(want)) {
				switch {
				case got[i] == want[i]:
				case isDocumented(want[:i+1], got[i]):
					t.Logf("a documented difference: %s", got[i])
				case deliversTrimmed(want[:i+1]) && !deliversTrimmed(got[:i+1]):
					t.Logf("the comparison ends at step %d, where only Kafka delivers records before the log's start", i)
					return
				case !independent:
					t.Fatalf("after\n%s\nKafka: %s\ncairn: %s", strings.Join(want[:i], "\n"), want[i], got[i])
				default:
					t.Errorf("\nKafka: %s\ncairn: %s", want[i], got[i])
				}
			}
			harness.Must(t, harness.Expect(len(got) == len(want), "%d responses, want %d", len(got), len(want)))
		})
	}
	compare("heartbeats", true, unusualHeartbeats)
	compare("fetches", true, unusualFetches)
	compare("acknowledgements", true, unusualAcknowledgements)
	compare("administration", true, administration)
	compare("expiry", false, lockExpiry)
	for seed := range uint64(*seeds) {
		compare(fmt.Sprint("seed", seed), false, randomRequests(seed))
	}
}

// isDocumented reports whether docs/reference/queues.md explains why cairn's line differs from the last
// line of Kafka's transcript.
func isDocumented(kafka []string, cairn string) bool {
	_, want, _ := strings.Cut(kafka[len(kafka)-1], " -> ")
	if strings.Contains(cairn, "arbitrary") && strings.HasSuffix(cairn, "ack:INVALID_RECORD_STATE") {
		trimmed := slices.ContainsFunc(kafka, func(line string) bool { return strings.Contains(line, "trim before") })
		return want == "UNKNOWN_SERVER_ERROR" || want == "ok ack:INVALID_REQUEST" && trimmed
	}
	return slices.Contains([]string{
		"unknown mode -> INVALID_REQUEST; the next fetch: ok 4=e×1 5=f×1",
		"unknown topic -> ok fetch:UNKNOWN_TOPIC_ID ack:ok; the next fetch: ok fetch:UNKNOWN_TOPIC_ID ack:ok 4=e×1 5=f×1",
		"offsets of an unknown partition -> ok administration-7:ok start -1 lag -1",
	}, cairn)
}

// deliversTrimmed reports whether the last response of a transcript begins before the log's start.
func deliversTrimmed(lines []string) bool {
	var member, first, start int
	_, response, _ := strings.Cut(lines[len(lines)-1], " -> ")
	_, err := fmt.Sscanf(response, "ok %d=", &first)
	return err == nil && slices.ContainsFunc(lines, func(line string) bool {
		_, err := fmt.Sscanf(line, "m%d trim before %d", &member, &start)
		return err == nil && first < start
	})
}

// kept returns a transcript from -share.transcripts, or else records it.
func kept(t *testing.T, name string, record func() []string) []string {
	if *transcripts == "" {
		return record()
	}
	path := filepath.Join(*transcripts, name+".txt")
	if text, err := os.ReadFile(path); err == nil {
		return strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
	}
	lines := record()
	harness.Must(t, os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o644))
	return lines
}
