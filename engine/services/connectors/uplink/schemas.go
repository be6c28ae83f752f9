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

// A connector copies schema IDs unchanged, and they can mean other schemas in the target cluster.
// Mirror the registry or translate the IDs. If both clusters use one registry, set
// `schema.check=false`.
// Grade: bad.
const codeSchemaIDs task.Code = "link-schema-ids"

var errAudited = errors.New("the topic is audited, and its proofs would not match records with other schema IDs; copy it with a connector that does not translate")

// schemaError is why a record's schema cannot be translated yet. The link itself works.
type schemaError struct{ error }

func (e schemaError) Unwrap() error { return e.error }

// schemas is what a task knows about the schemas of its records.
type schemas struct {
	translator *translate.Translator // nil unless the link translates
	findings   []task.Finding
	surveyAt   time.Time
}

func schemaSettings() []settings.Setting {
	return append(translate.Settings(), settings.Setting{
		Name: schemaCheckSetting, Kind: settings.Bool, Default: "true", Doc: "Report topics whose schema IDs are neither mirrored nor translated, and do not copy into a _schemas that has other schemas.",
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
}

// newTranslation refuses an audited topic. It asks the source once for each discovery.
func (r *runner) newTranslation(ctx context.Context, t *topic) (translation, error) {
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
	return translation{r.schemas.translator, ctx, t}, nil
}

// apply translates a record, and notes its schema ID for the survey.
func (t translation) apply(r *delivery.Record) error {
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

// surveySchemas finds the topics whose schema IDs cross the link unchanged: those with a subject in
// this cluster, and those whose records have an ID that this cluster's registry knows. If an
// uplink has no schemas to translate from, any ID counts.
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
	part, advice := "records", "set "+translate.URLSetting+", or mirror the registry; if both clusters use one registry, set "+schemaCheckSetting+"=false"
	if lacksSchemas {
		advice = "this cluster has no schemas to translate them from, so import the producers' schemas with their IDs"
	} else if translates {
		part, advice = "keys", "set "+translate.KeysSetting+"=true"
	}
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	for _, t := range r.sortedTopics() {
		local := t.name
		if r.direction == down {
			local = targetName(c, t.name)
		}
		if t.meta != nil && len(r.schemas.findings) < findingsMax/2 &&
			(affected[local] || lacksSchemas && t.schemaID != 0 || !translates && r.knowsSchema(ctx, t.schemaID)) {
			r.schemas.findings = append(r.schemas.findings, task.Finding{Code: codeSchemaIDs, Subject: "topic/" + t.name, Bad: true,
				Text: fmt.Sprintf("the %s of topic %s keep their schema IDs, which can mean other schemas in the target cluster; %s", part, t.name, advice)})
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
