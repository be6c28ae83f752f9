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
	compare := func(name string, independent bool, run script) {
		t.Run(name, func(t *testing.T) {
			want := kept(t, name, func() []string { return run(kafka().in(t), name) })
			got := run(cairn.in(t), name)
			for i := range min(len(got), len(want)) {
				switch {
				case got[i] == want[i]:
				case got[i] == strings.Replace(want[i], "-> UNKNOWN_SERVER_ERROR", "-> ok ack:INVALID_REQUEST", 1):
					// Kafka fails on an acknowledgement while no record is in flight.
				case !independent:
					t.Fatalf("after\n%s\nKafka: %s\ncairn: %s", strings.Join(want[:i], "\n"), want[i], got[i])
				case !slices.Contains(documented, got[i]):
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

// documented has cairn's responses where docs/use/differences.md says that Kafka's differ.
var documented = []string{}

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
