// Package sink reads this cluster's topics for a connector that delivers at least once, and in order
// for each partition. It keeps the positions in the task's state and in the connector's retention
// hold. It reads only committed records, in bounded memory, and writes nothing while idle.
//
// Run's goroutine owns the positions. There is one more goroutine for each fetch in progress, and one
// that measures the backlog.
package sink

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	brokercatalog "cairn/engine/kafka/catalog"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/task"
	"cairn/engine/storage/hold"
)

const (
	topicsSetting  = "topics"
	patternSetting = "topics.regex"
	startSetting   = "start.from"
)

// Target is the remote side of a sink.
type Target struct {
	// RecordsMax and BytesMax limit a batch. A larger record gets a batch of its own.
	RecordsMax, BytesMax int
	// BytesLimit, if not nil, may lower BytesMax for the next batch. Zero means no further limit.
	BytesLimit func() int
	// Linger is how long records gather after a read that has left no backlog.
	Linger time.Duration
	// Repeatable stores the bounds of each batch before it is delivered, so that a new task delivers
	// the same batch again. That costs one write for each call of Deliver.
	Repeatable bool
	// Deliver delivers or dead-letters the batches in order, and retries for as long as it takes. With
	// an error, it returns how many batches are complete. Its context outlives that of Run by two
	// seconds, so that a task which is stopped need not repeat anything. See also Batch.Yields.
	Deliver func(context.Context, []*Batch) (int, error)
	// Certain, if not nil, reports after an error of Deliver that the target has none of the records
	// that are not counted as delivered.
	Certain func() bool
	// Report returns the target's status, and its Details as a map.
	Report func() (task.Report, map[string]any)
}

// Define completes a type with what all sinks have in common: the settings that select topics, the
// retention hold, and the offsets.
func Define(t *task.Type) *task.Type {
	t.Direction, t.Placement, t.Holds, t.Offsets, t.AlterOffsets = task.Sink, task.Once, selector, offsets, alterOffsets
	t.Settings = append([]settings.Setting{
		{Name: topicsSetting, Kind: settings.List, Doc: "The topics to send, as names or as patterns with * and ?. A wildcard does not match a leading underscore."},
		{Name: patternSetting, Doc: "A regular expression (RE2) for the whole names of further topics.", Check: func(pattern string) error {
			_, err := regexp.Compile(pattern)
			return err
		}},
		{Name: startSetting, Default: "earliest", OneOf: []string{"earliest", "latest"}, Doc: "Where a new connector starts in the topics that already exist."},
	}, t.Settings...)
	validate := t.Validate
	t.Validate = func(c settings.Config) error { return errors.Join(validateTopics(c), validate(c)) }
	return t
}

func validateTopics(c settings.Config) error {
	names := c.List(topicsSetting)
	if len(names) == 0 && !c.Has(patternSetting) {
		return settings.Invalid(topicsSetting, "this setting or %s is required", patternSetting)
	}
	if slices.Contains(names, c.String(task.DeadLettersSetting)) {
		return settings.Invalid(topicsSetting, "a connector cannot read its own dead letter topic; choose another with %s", task.DeadLettersSetting)
	}
	for _, name := range names {
		if !task.IsTopicPattern(name) {
			return settings.Invalid(topicsSetting, "%q is not the name or pattern of a user's topic; for a regular expression, use %s", name, patternSetting)
		}
	}
	return nil
}

func selector(c settings.Config) hold.Selector {
	s := task.SelectTopics(c.List(topicsSetting))
	s.Exclude = []string{brokercatalog.ReservedPrefix + ".*", regexp.QuoteMeta(c.String(task.DeadLettersSetting))}
	if c.Has(patternSetting) {
		s.Patterns = append(s.Patterns, c.String(patternSetting))
	}
	return s
}

// CheckTopics is the step of a connector's test that looks for the selected topics.
func CheckTopics(ctx context.Context, env *task.Env) task.Check {
	check := task.Check{Name: "find the topics"}
	c, err := openCatalog(env)
	if err != nil {
		check.Err = err
		return check
	}
	defer c.client.Close()
	found, err := c.topics(ctx)
	check.Err, check.Note = err, fmt.Sprintf("%d found", len(found))
	if missing := c.missing(found); err == nil && len(missing) > 0 {
		check.Note += "; not yet created: " + strings.Join(missing, ", ")
	}
	return check
}
