package child

import (
	"encoding/json"
	"errors"

	"cairn/engine/services/connectors/transform/steps"
)

// CheckSchemas returns a Refusal if a step with a subject cannot use its schema.
func (p *Process) CheckSchemas() error {
	_, err := p.call(kindCheckSchemas, nil, nil)
	return err
}

// sendSchema answers the child's kindFindSchema.
func (p *Process) sendSchema(m *message) error {
	var query steps.SchemaQuery
	if json.Unmarshal(m.bytes(), &query) != nil || p.Schemas == nil {
		return errMalformed
	}
	var found, reason []byte
	schema, err := p.Schemas(query)
	if err == nil {
		found, err = json.Marshal(schema)
	}
	if errors.Is(err, steps.ErrUnknownSchema) {
		reason = []byte(err.Error())
	} else if err != nil {
		return err
	}
	p.send(kindSchema, p.fields().bytes(found).bytes(reason))
	return nil
}

// findSchema asks the node. The node waits, or ends the child, while the registry is unavailable.
func (s *server) findSchema(query steps.SchemaQuery) (schema steps.Schema, _ error) {
	request, _ := json.Marshal(query) // it has only numbers and strings
	m, err := s.request(kindFindSchema, s.fields().bytes(request), kindSchema)
	if err != nil {
		return schema, err
	}
	found, reason := m.bytes(), m.bytes()
	if found == nil {
		return schema, steps.SchemaRefusal(reason)
	}
	err = json.Unmarshal(found, &schema)
	return schema, err
}
