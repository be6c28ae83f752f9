package subjects

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"

	"cairn/engine/api"
	"cairn/platform/scripttest"
)

// TestScripts names a schema by its "define" command, or by a primitive type of Avro. The subject *
// is the whole registry. After each command, a node that reads the compacted topic must agree.
func TestScripts(t *testing.T) {
	scripttest.Run(t, func(t *testing.T, out io.Writer) func(scripttest.Command) {
		s := &script{t: t, topic: &topic{}, defined: map[string]api.NewSchema{}}
		return func(c scripttest.Command) {
			written := len(s.records)
			if result, err := s.run(c); err != nil {
				fmt.Fprintln(out, CodeOf(err), errorNames[CodeOf(err)])
			} else if result != "" {
				fmt.Fprintln(out, result)
			}
			if len(s.records) > written && s.compacted().String() != s.String() {
				t.Fatalf("after %q, the state is\n%sand the compacted topic has\n%s", c.Fields(), s.topic, s.compacted())
			}
		}
	})
}

// errorNames has the codes of Confluent's REST API.
var errorNames = map[Code]string{
	40401: "subject not found", 40402: "version not found", 40403: "schema not found", 40404: "subject is soft-deleted",
	40405: "subject is not soft-deleted", 40406: "version is soft-deleted", 40407: "version is not soft-deleted",
	40901: "incompatible", 42201: "invalid schema", 42203: "invalid level", 42204: "invalid mode", 42205: "not permitted",
	42206: "referenced", 42208: "invalid subject",
}

type script struct {
	t *testing.T
	*topic
	defined map[string]api.NewSchema
}

func (s *script) run(c scripttest.Command) (string, error) {
	subject := strings.TrimPrefix(c.Word(0), "*")
	switch c.Name {
	case "define":
		s.defined[c.Word(0)] = api.NewSchema{Type: c.Text("type"), Schema: strings.Join(c.Indented, "\n")}
		return "", nil
	case "register":
		v, records, err := s.Register(s.t.Context(), subject, s.request(c))
		s.add(records, err)
		return showVersion(v) + map[bool]string{true: " (known)"}[records == nil], err
	case "find":
		v, err := s.Find(subject, s.request(c), c.Has("deleted"))
		return showVersion(v), err
	case "get":
		v, err := s.Version(subject, s.number(c.Word(1)), c.Has("deleted"))
		return showVersion(v), err
	case "id":
		schema, err := s.ByID(int32(c.Number(c.Word(0))))
		return cmp.Or(schema, &Schema{}).Text, err
	case "delete":
		return s.delete(c, subject)
	case "set":
		records, err := s.Configure(subject, Change{SchemaSettings: api.SchemaSettings{Compatibility: c.Text("level"), Mode: c.Text("mode"), Force: c.Has("force")}})
		s.add(records, err)
		return "", err
	case "settings":
		return s.Config(subject).Level + " " + s.Mode(subject), nil
	case "check":
		reasons, err := s.Check(s.t.Context(), subject, s.number(c.Text("against")), s.request(c))
		return fmt.Sprint("compatible=", reasons == nil), err
	case "levels":
		return s.acceptingLevels(subject, s.request(c)), nil
	}
	c.Unknown()
	return "", nil
}

// request takes references as NAME:SUBJECT:VERSION.
func (s *script) request(c scripttest.Command) *api.NewSchema {
	q := s.defined[c.Word(1)]
	q.Schema, q.Normalize = cmp.Or(q.Schema, strconv.Quote(c.Word(1))), c.Has("normalize")
	q.ID, q.Version = int32(c.Int("id", 0)), int32(c.Int("version", 0))
	for _, reference := range c.List("references") {
		parts := strings.Split(reference, ":")
		q.References = append(q.References, api.SchemaReference{Name: parts[0], Subject: parts[1], Version: s.number(parts[2])})
	}
	return &q
}

func (s *script) number(text string) int32 {
	n, err := ParseVersion(text)
	if err != nil {
		s.t.Fatal(err)
	}
	return n
}

func (s *script) delete(c scripttest.Command, subject string) (string, error) {
	numbers, records, err := s.DeleteSubject(subject, c.Has("permanent"))
	if version := c.Text("version"); version != "" {
		numbers, records, err = s.DeleteVersion(subject, s.number(version), c.Has("permanent"))
	}
	s.add(records, err)
	return fmt.Sprint("deleted ", numbers), err
}

// acceptingLevels returns the levels under which the subject would accept a schema.
func (s *script) acceptingLevels(subject string, q *api.NewSchema) string {
	var accepting []string
	for _, level := range []string{"NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"} {
		trial := topic{State: s.State}
		trial.add(trial.Configure(subject, Change{SchemaSettings: api.SchemaSettings{Compatibility: level}}))
		reasons, err := trial.Check(s.t.Context(), subject, ByLevel, q)
		_, code := trial.register(s.t, subject, *q)
		switch {
		case err == nil && reasons == nil && code == 0:
			accepting = append(accepting, level)
		case reasons == nil || code != Incompatible:
			s.t.Errorf("%s: the check gives %q and %v, and the registration the code %d", level, reasons, err, code)
		}
	}
	return strings.Join(accepting, " ")
}

func showVersion(v *Version) string {
	if v == nil {
		return ""
	}
	return fmt.Sprintf("id %d version %d", v.ID, v.Number)
}
