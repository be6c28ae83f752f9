package schemafmt

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// Column describes the field that a table's column fills. text means that its cells must keep their
// spelling, and float that it can hold NaN and the infinities.
func (e *Encoder) Column(name string) (text, float bool) {
	var kinds []string
	switch e.schema.format {
	case Avro:
		kinds = avroKinds(e.avroType(), name)
	case Protobuf:
		if field := findField(e.message, name); field != nil {
			if field.Message() != nil && wrappedField(field.Message()) != nil {
				field = wrappedField(field.Message())
			}
			kinds = []string{field.Kind().String()}
		}
	default:
		kinds = e.schema.json.columnTypes()[name]
	}
	others := false
	for _, kind := range kinds {
		switch kind {
		case "null":
		case "string", "bytes", "fixed", "enum":
			text = true
		default:
			others, float = true, float || kind == "float" || kind == "double"
		}
	}
	return text && !others, float
}

// CheckMissing returns an error if a column cannot have a missing value. A row does not tell one
// from an empty cell, which may be an empty string. defaults is Input.Defaults.
func (e *Encoder) CheckMissing(column string, defaults bool) (err error) {
	switch e.schema.format {
	case Avro:
		for _, record := range avroBranches(e.avroType()) {
			i := slices.IndexFunc(record.Fields, func(f AvroField) bool { return f.Name == column })
			if i < 0 {
				continue
			}
			field := &record.Fields[i]
			if slices.ContainsFunc(avroBranches(field.Type), isAvroNull) || defaults && field.HasDefault {
				return nil
			}
			err = errNotNullable(field)
		}
	case Protobuf:
		if field := findField(e.message, column); field != nil && !defaults {
			if err = (protobufEncoder{}).checkAbsent(field); err != nil && !field.HasPresence() {
				err = fmt.Errorf("%w%s", err, defaultsAdvice)
			}
		}
	}
	return err
}

// checkColumns refuses a row that lacks the column of a Protobuf field which cannot be absent.
// Unlike Protobuf's JSON mapping, a table does not omit a default.
func (e *Encoder) checkColumns(row map[string]any) error {
	fields := e.message.Fields()
	for i := range fields.Len() {
		name := string(fields.Get(i).Name())
		if _, found := row[name]; found {
			continue
		}
		if _, found := row[fields.Get(i).JSONName()]; found {
			continue
		}
		if err := e.CheckMissing(name, false); err != nil {
			return inField(name, fmt.Errorf("there is no such column, so %w", err))
		}
	}
	return nil
}

// avroKinds returns the kinds that a field can have. The record and the field may be unions.
func avroKinds(root *AvroType, name string) (kinds []string) {
	for _, record := range avroBranches(root) {
		if i := slices.IndexFunc(record.Fields, func(f AvroField) bool { return f.Name == name }); i >= 0 {
			for _, t := range avroBranches(record.Fields[i].Type) {
				if kinds = append(kinds, t.Kind); t.Logical == "decimal" {
					kinds = append(kinds, t.Logical)
				}
			}
		}
	}
	return kinds
}

func avroBranches(t *AvroType) []*AvroType {
	if t.Kind == "union" {
		return t.Branches
	}
	return []*AvroType{t}
}

// findField also accepts a field's JSON name. It returns nil if there is no such field.
func findField(message protoreflect.MessageDescriptor, name string) protoreflect.FieldDescriptor {
	if field := message.Fields().ByName(protoreflect.Name(name)); field != nil {
		return field
	}
	return message.Fields().ByJSONName(name)
}
