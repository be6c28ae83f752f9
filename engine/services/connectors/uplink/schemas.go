package uplink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/uplink/translate"
)

const (
	schemaCheckSetting, auditSetting = "schema.check", "cairn.audit"

	// surveyInterval is how often a link looks for schemas that lose their meaning.
	surveyInterval = 10 * time.Second
	// surveyTimeout lets the link continue while the registry's topic is unavailable.
	surveyTimeout = time.Second
)

// The remedies for schema IDs that cross a link unchanged.
const (
	translateAdvice = "set " + translate.URLSetting + ", or mirror the registry; if both clusters use one registry, set " + schemaCheckSetting + "=false"
	keysAdvice      = "set " + translate.KeysSetting + "=true"
	importAdvice    = "this cluster has no schemas to translate them from, so import the producers' schemas with their IDs"
)

// A topic's schema IDs can mean other schemas in the target cluster. The topic waits, unless the
// finding says that the connector copies the IDs unchanged. Mirror the registry or translate the
// IDs. If both clusters use one registry, set `schema.check=false`. Grade: bad.
const codeSchemaIDs task.Code = "link-schema-ids"

var errAudited = errors.New("the topic is audited, and its proofs would not match records with other schema IDs; copy it with a connector that does not translate")

// schemaError is why a record's schema cannot be translated yet. The link itself works.
type schemaError struct{ error }

func (e schemaError) Unwrap() error { return e.error }

// schemas is what a task knows about the schemas of its records.
type schemas struct {
	translator *translate.Translator // nil unless the link translates
	shared     sharedIDs
	findings   []task.Finding
	surveyAt   time.Time
}

func schemaSettings() []settings.Setting {
	return append(translate.Settings(), settings.Setting{
		Name: schemaCheckSetting, Kind: settings.Bool, Default: "true", Doc: "Stop a partition at a record whose schema ID is neither mirrored nor translated, because it could mean another schema at the target. Also refuse to copy into a target topic _schemas that has other schemas.",
	})
}

func validateSchemas(c settings.Config) error {
	if c.Has(translate.URLSetting) && copiesRegistry(c) {
		return settings.Invalid(translate.URLSetting, "a connector that mirrors the registry's topic must not also translate schema IDs")
	}
	return translate.Validate(c)
}

// newTranslator returns nil if the link does not translate.
func newTranslator(env *task.Env, d direction) (*translate.Translator, error) {
	if !env.Config.Has(translate.URLSetting) {
		return nil, nil
	}
	return translate.New(env, d == up, func(topic string) string { return targetName(env.Config, topic) })
}

// checkRegistry tests the remote registry with the subject of the first source topic.
func checkRegistry(ctx context.Context, env *task.Env, d direction, topics []string) []task.Check {
	t, err := newTranslator(env, d)
	if t == nil && err == nil {
		return nil
	}
	if topic := append(topics, "topic")[0]; err == nil {
		defer t.Close()
		if d == up {
			topic = targetName(env.Config, topic)
		}
		err = t.Check(ctx, topic)
	}
	return []task.Check{{Name: "connect to the schema registry", Err: err}}
}

// translation rewrites the records of one piece.
type translation struct {
	*translate.Translator // may be nil
	ctx                   context.Context
	topic                 *topic
	guard                 *schemaGuard // may be nil
}

// newTranslation refuses an audited topic. It asks the source once for each discovery.
// Only a new piece needs the guard: the others were planned earlier, or are not sent.
func (r *runner) newTranslation(ctx context.Context, t *topic, isNew bool) (translation, error) {
	if r.schemas.translator != nil && t.unaudited != t.meta {
		settings, err := describeSettings(ctx, r.source.Client, t.name, auditSetting)
		if err != nil {
			return translation{}, err
		}
		if strings.EqualFold(settings[auditSetting], "true") {
			return translation{}, schemaError{errAudited}
		}
		t.unaudited = t.meta
	}
	result := translation{Translator: r.schemas.translator, ctx: ctx, topic: t}
	if isNew {
		result.guard = r.newSchemaGuard(t)
	}
	return result, nil
}

// fetched must be called for each fetch, before apply.
func (t translation) fetched() {
	if t.Translator != nil {
		t.Fetched()
	}
	if t.guard != nil {
		t.guard.fetched()
	}
}

// apply translates a record, and notes its schema ID for the survey.
func (t translation) apply(r *delivery.Record) error {
	if t.guard != nil {
		if err := t.guard.check(t.ctx, r); err != nil {
			return err
		}
	}
	if t.Translator != nil {
		if err := t.Record(t.ctx, t.topic.name, r); err != nil {
			return err
		}
	}
	if id := translate.ValueID(r); id != 0 && t.topic != nil {
		t.topic.schemaID = id
	}
	return nil
}

func (r *runner) subjects(ctx context.Context) ([]string, error) {
	if r.env.Schemas == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	return r.env.Schemas.Subjects(ctx)
}

// surveySchemas finds the topics whose schema IDs are neither translated nor mirrored: those with a
// subject in this cluster, even before their first record. Without a schemaGuard, it adds those whose
// records have an ID that this cluster's registry knows, or any ID if an uplink has no schemas to
// translate from.
func (r *runner) surveySchemas(ctx context.Context) {
	c := r.env.Config
	if time.Now().Before(r.schemas.surveyAt) || !c.Bool(schemaCheckSetting) {
		return
	}
	r.schemas.surveyAt = time.Now().Add(surveyInterval)
	subjects, err := r.subjects(ctx)
	if err != nil {
		return // the last findings stay
	}
	translates := r.schemas.translator != nil
	lacksSchemas := translates && r.direction == up && len(subjects) == 0
	if r.schemas.findings = nil; !lacksSchemas && (len(subjects) == 0 || c.Bool(translate.KeysSetting)) || r.sharesRegistry(ctx) {
		return
	}
	affected := map[string]bool{}
	for _, subject := range subjects {
		if topic, suffix := translate.SplitSubject(subject); !translates || suffix == "-key" {
			affected[topic] = true
		}
	}
	part, advice := "records", translateAdvice
	if lacksSchemas {
		advice = importAdvice
	} else if translates {
		part, advice = "keys", keysAdvice
	}
	verb := "wait, because they would keep"
	if r.env.FormerDefaults {
		verb = "keep"
	}
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	for _, t := range r.sortedTopics() {
		local := t.name
		if r.direction == down {
			local = targetName(c, t.name)
		}
		passed := func() bool {
			return (lacksSchemas && t.schemaID != 0) || (!translates && r.knowsSchema(ctx, t.schemaID))
		}
		if t.meta != nil && len(r.schemas.findings) < findingsMax/2 && (affected[local] || (r.env.FormerDefaults && passed())) {
			r.schemas.findings = append(r.schemas.findings, task.Finding{Code: codeSchemaIDs, Subject: "topic/" + t.name, Bad: true,
				Text: fmt.Sprintf("the %s of topic %s %s their schema IDs, which can mean other schemas in the target cluster; %s", part, t.name, verb, advice)})
		}
	}
}

func (r *runner) knowsSchema(ctx context.Context, id int32) bool {
	if id == 0 {
		return false
	}
	_, err := r.env.Schemas.ByID(ctx, id)
	return err == nil
}

// sharesRegistry reports whether IDs mean the same in both clusters.
func (r *runner) sharesRegistry(ctx context.Context) bool {
	return r.RemoteCluster == r.env.ClusterID || slices.ContainsFunc(slices.Concat(r.env.Stored("downlink"), r.env.Stored("uplink")),
		func(p task.Peer) bool {
			return sameRemote(p.Config, r.env.Config) && copiesRegistry(p.Config) && !mirrorRefused(ctx, r.env, p)
		})
}
