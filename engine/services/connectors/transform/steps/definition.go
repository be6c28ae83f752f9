package steps

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"cairn/engine/base/limits"
	"cairn/engine/format/stephelp"
	"cairn/engine/services/connectors/transform/onnx"
)

// prefixBytes is the length of the prefix that assigns an entry of the state to a step.
const prefixBytes = 8

// Definition is a valid list of steps. It is immutable, and pipelines may share it.
type Definition struct {
	steps   []step
	outline bool
}

// config is the validated settings of a step.
type config interface {
	// start returns a new stage, and its state if it has any.
	start() (stage, stateful)
	// expects returns the fields that the step reads.
	expects() []expected
}

// keyed is the config of a step that keeps state per key.
type keyed interface {
	// layout describes what the state means. An edit that changes it ends the state.
	layout() string
	stateBytesMax() int64
}

// router is the config of a step that can send records to further topics.
type router interface {
	config
	routes() []string
}

type step struct {
	config
	typ, title string
	prefix     string // of its entries, if it is keyed
	feed       string // describes the earlier steps, which give its input its meaning
	expected   []expected
}

// Anomaly names the field that an anomaly step watches, and the field that it adds.
type Anomaly struct{ Field, Into string }

// Parse validates a steps file, in TOML or JSON. It runs none of the file's expressions.
func Parse(text string) (*Definition, error) { return parse(text, options{}) }

// ParseFormer is like Parse, for steps that release 6 has stored: a window has no grace by default,
// and its time_zone alone does not align it if it has a time.
func ParseFormer(text string) (*Definition, error) { return parse(text, options{formerDefaults: true}) }

// Outline is like Parse, but leaves the jq expressions unread, so that its time and memory are small
// for any file. The result describes the steps and cannot run.
func Outline(text string) (*Definition, error) { return parse(text, options{outline: true}) }

// OutlineFormer is like Outline, with the defaults of ParseFormer.
func OutlineFormer(text string) (*Definition, error) {
	return parse(text, options{outline: true, formerDefaults: true})
}

type options struct{ outline, formerDefaults bool }

func parse(text string, o options) (*Definition, error) {
	tables, err := readFile(text)
	if err != nil {
		return nil, err
	}
	d, stateBytes, layouts := &Definition{outline: o.outline}, int64(0), map[string]int{}
	feed := sha256.New()
	for i, table := range tables {
		s, err := parseStep(i+1, newSettings(table), o)
		if err != nil {
			return nil, err
		}
		s.feed = string(feed.Sum(nil))
		_, _ = fmt.Fprintln(feed, s.meaning(table)) // a hash never fails
		if k, ok := s.config.(keyed); ok {
			// The prefix does not depend on the step's position, so that adding a step keeps births and baselines.
			layouts[k.layout()]++
			hash := sha256.Sum256(fmt.Appendf(nil, "%s %d", k.layout(), layouts[k.layout()]))
			s.prefix = string(hash[:prefixBytes])
			if stateBytes += k.stateBytesMax(); stateBytes > limits.StepStateBytesMax {
				return nil, fmt.Errorf("%s: the state could grow to %d MiB, and at most %d MiB are allowed: lower max_keys or max_metrics",
					s.title, (stateBytes+1<<20-1)>>20, limits.StepStateBytesMax>>20)
			}
		}
		d.steps = append(d.steps, s)
	}
	return d, nil
}

func parseStep(number int, s *settings, o options) (step, error) {
	s.require("type")
	var types []string
	for _, t := range stephelp.Types() {
		types = append(types, t.Name)
	}
	typ := s.choice("type", types...)
	if s.err != nil {
		return step{}, fmt.Errorf("step %d: %w", number, s.err)
	}
	result := step{typ: typ, title: fmt.Sprintf("step %d (%s)", number, typ)}
	switch typ {
	case "jq":
		result.config = parseJQ(s, o.outline)
	case "window":
		result.config = parseWindow(s, o)
	case "anomaly":
		result.config = parseAnomaly(s)
	case "model":
		result.config = parseModel(s)
	case "decode":
		result.config = parseDecode(s)
	case "sparkplug":
		result.config = parseSparkplug(s)
	case "encode":
		result.config = parseEncode(s)
	default:
		result.config = parseInference(s)
	}
	if err := s.finish(); err != nil {
		return step{}, fmt.Errorf("%s: %w", result.title, err)
	}
	result.expected = result.expects()
	return result, nil
}

// JQ returns a steps file with one jq step.
func JQ(expr string) string {
	quoted := "'" + expr + "'"
	if strings.ContainsFunc(expr, func(c rune) bool { return c == '\'' || c < ' ' || c == 0x7f }) {
		quoted = strings.ReplaceAll(string(encode(expr)), "\x7f", `\u007f`) // a JSON string is a TOML string
	}
	return "[[step]]\ntype = \"jq\"\nexpr = " + quoted + "\n"
}

// collect lists, without duplicates, what the steps of one type have.
func collect[C config, T comparable](d *Definition, of func(C) []T) (list []T) {
	for _, s := range d.steps {
		if c, ok := s.config.(C); ok {
			for _, value := range of(c) {
				if !slices.Contains(list, value) {
					list = append(list, value)
				}
			}
		}
	}
	return list
}

// Topics returns the topics to which steps may route, besides the default output.
func (d *Definition) Topics() []string {
	return collect(d, router.routes)
}

// LateTopics returns the topics that windows name for their late records.
func (d *Definition) LateTopics() []string {
	return collect(d, (*windowConfig).routes)
}

// Models returns the names of the models that the steps use.
func (d *Definition) Models() []string {
	return collect(d, func(c *modelConfig) []string { return []string{c.name} })
}

// URLs returns the addresses to which inference steps post.
func (d *Definition) URLs() []string {
	return collect(d, func(c *inferenceConfig) []string { return []string{c.url} })
}

// Anomalies returns the fields of the anomaly steps.
func (d *Definition) Anomalies() []Anomaly {
	return collect(d, func(c *anomalyConfig) []Anomaly { return []Anomaly{{c.field.text, c.into}} })
}

// Types returns the type of each step.
func (d *Definition) Types() (types []string) {
	for _, s := range d.steps {
		types = append(types, s.typ)
	}
	return types
}

// Stateful reports whether a pipeline has state to store.
func (d *Definition) Stateful() bool {
	return slices.ContainsFunc(d.steps, func(s step) bool { return s.prefix != "" })
}

// KeepsStateOf reports whether the steps continue with all the state of earlier steps.
func (d *Definition) KeepsStateOf(earlier *Definition) bool {
	return !slices.ContainsFunc(earlier.steps, func(old step) bool {
		return old.prefix != "" && !d.continues(&old)
	})
}

// CheckModel returns an error unless a model fits every step that uses the name.
func (d *Definition) CheckModel(name string, m *onnx.Model) error {
	for _, s := range d.steps {
		c, ok := s.config.(*modelConfig)
		switch {
		case !ok || c.name != name:
		case m == nil:
			return fmt.Errorf("%s: model %q does not exist: upload it first", s.title, name)
		default:
			if err := c.checkFields(m); err != nil {
				return fmt.Errorf("%s: %w", s.title, err)
			}
		}
	}
	return nil
}
