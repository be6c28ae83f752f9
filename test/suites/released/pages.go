package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/test/nodes/fleet"
)

const pageMax = 10 * time.Second

// words are ZooKeeper's four-letter words, but for stmk, which waits for more to be sent.
var words = []string{"conf", "cons", "crst", "dirs", "dump", "envi", "gtmk", "hash", "isro", "lsnp", "mntr", "obsr", "orst", "ruok", "srst", "srvr", "stat", "sysp", "wchc", "wchp", "wchs"}

// pageLink is a path on the page that lists the others, and on that of ZooKeeper's commands.
var pageLink = regexp.MustCompile(`(?m)^(?:<a href=")?(/[\w/]+)`)

// readPages asks for every page that the HTTP port lists.
func readPages(ctx context.Context, address string, f Facts) error {
	seen := map[string]bool{}
	for open := []string{"/"}; len(open) > 0; open = open[1:] {
		path := open[0]
		if seen[path] {
			continue
		}
		seen[path] = true
		status, kind, text, err := get(ctx, "http://"+address+path)
		if err != nil {
			return err
		}
		f["status of GET "+path], f["content type of GET "+path] = status, kind
		switch {
		case path == "/metrics":
			f.metrics(text)
		case path == "/" || path == "/commands":
			for _, m := range pageLink.FindAllStringSubmatch(text, -1) {
				open = append(open, m[1])
			}
		case strings.HasPrefix(kind, "application/json"):
			f.shapeOf("JSON of GET "+path, text)
		}
	}
	return nil
}

func get(ctx context.Context, url string) (status, kind, text string, err error) {
	ctx, cancel := context.WithTimeout(ctx, pageMax)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", "", "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", "", "", err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	return response.Status, response.Header.Get("Content-Type"), string(body), err
}

var (
	sample      = regexp.MustCompile(`^(\w+)(?:\{(.*)\})? `)
	sampleLabel = regexp.MustCompile(`(\w+)="((?:[^"\\]|\\.)*)"`)
)

// dataLabels have values that are data.
var dataLabels = map[string]bool{"dir": true, "directory": true, "path": true, "device": true, "vmrange": true, "le": true, "quantile": true, "topic": true, "group": true, "partition": true, "version": true}

// certainRequests are sent in every run. Whether a client sends others, such as Heartbeat, depends on
// timing, and their histograms appear only with the first request.
var certainRequests = map[string]bool{"ApiVersions": true, "Metadata": true, "Produce": true, "Fetch": true}

// metrics notes each metric with its labels.
func (f Facts) metrics(text string) {
	for line := range strings.Lines(text) {
		if kind, ok := strings.CutPrefix(line, "# TYPE "); ok {
			name, kind, _ := strings.Cut(strings.TrimSpace(kind), " ")
			f["type of metric "+name] = kind
			continue
		}
		m := sample.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		var labels []string
		for _, l := range sampleLabel.FindAllStringSubmatch(m[2], -1) {
			if dataLabels[l[1]] || (strings.HasPrefix(m[1], "cairn_kafka_request_") && l[1] == "api" && !certainRequests[l[2]]) {
				l[2] = "*"
			}
			labels = append(labels, l[1]+"="+l[2])
		}
		f[fmt.Sprintf("metric %s{%s}", m[1], strings.Join(labels, ","))] = "there"
	}
}

// wordName is the name on a line of an answer to conf, envi and mntr.
var wordName = regexp.MustCompile(`^[\w.]+(?:[=\t])`)

// readWords asks all four-letter words, and notes which are answered and the names in the answers.
func readWords(server string, f Facts) error {
	for _, word := range words {
		text, err := fleet.Word(server, word, pageMax)
		if err != nil {
			return fmt.Errorf("word %s: %w", word, err)
		}
		if strings.Contains(text, "not in the whitelist") {
			continue
		}
		f["word "+word] = fmt.Sprintf("answered: %t", text != "")
		for line := range strings.Lines(text) {
			if name := wordName.FindString(line); name != "" && utf8.ValidString(name) {
				f[fmt.Sprintf("%s of word %s", name[:len(name)-1], word)] = "there"
			}
		}
	}
	return nil
}

// readInterface asks which requests of Kafka's protocol are served, and for the settings and their
// defaults.
func readInterface(ctx context.Context, seeds []string, topic string, f Facts) error {
	return withKafka(ctx, seeds, func(ctx context.Context, admin *kadm.Client, _ *kgo.Client) error {
		brokers, err := admin.ApiVersions(ctx)
		if err != nil {
			return fmt.Errorf("ask for API versions: %w", err)
		}
		for _, broker := range brokers {
			broker.EachKeySorted(func(key, first, last int16) {
				for v := first; v <= last; v++ {
					f[fmt.Sprintf("Kafka's %s at version %d", kmsg.NameForKey(key), v)] = "served"
				}
			})
		}
		ofTopic, err := admin.DescribeTopicConfigs(ctx, topic)
		if err != nil {
			return fmt.Errorf("describe settings of %s: %w", topic, err)
		}
		ofBroker, err := admin.DescribeBrokerConfigs(ctx, 1)
		if err != nil {
			return fmt.Errorf("describe settings of broker 1: %w", err)
		}
		for kind, resources := range map[string]kadm.ResourceConfigs{"topic": ofTopic, "broker": ofBroker} {
			for _, resource := range resources {
				for _, c := range resource.Configs {
					f[fmt.Sprintf("%s setting %s", kind, c.Key)] = "there"
					if c.Source == kmsg.ConfigSourceDefaultConfig {
						f[fmt.Sprintf("default of %s setting %s", kind, c.Key)] = c.MaybeValue()
					}
				}
			}
		}
		return nil
	})
}
