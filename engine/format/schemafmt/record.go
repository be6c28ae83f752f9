package schemafmt

import (
	"errors"

	"cairn/engine/api"
)

// NewSource returns the source of a schema that /api/v1 has returned.
func NewSource(format, text string, imports []api.SchemaImport) Source {
	source := Source{Format: Format(format), Text: text}
	for _, imported := range imports {
		source.Imports = append(source.Imports, Import(imported))
	}
	return source
}

// Header is a record header of any package.
type Header = struct {
	Key   string
	Value []byte
}

// FindHeader returns the value of the last header with the given name, or nil.
func FindHeader[H ~Header](headers []H, name string) (value []byte) {
	for _, h := range headers {
		if Header(h).Key == name {
			value = Header(h).Value
		}
	}
	return value
}

// ShowValue returns a value as JSON, or else unchanged. The description is nil if the value names
// no schema.
func (d *Decoder) ShowValue(data, header []byte) ([]byte, *api.RecordSchema) {
	decoded, err := d.Decode(data, header)
	return show(data, decoded, err)
}

func show(data []byte, decoded Decoded, err error) ([]byte, *api.RecordSchema) {
	if err == ErrNoSchema {
		return data, nil
	}
	about := &api.RecordSchema{ID: decoded.ID, GUID: decoded.GUID, Type: string(decoded.Format)}
	if err != nil {
		about.Error = err.Error()
		return data, about
	}
	return decoded.JSON, about
}

// ShowKey is like ShowValue, except that a prefix with an unknown ID is no error. Keys are often
// big-endian integers, which also start with a zero.
func (d *Decoder) ShowKey(data, header []byte) ([]byte, *api.RecordSchema) {
	if e, err := Open(data, header); err == nil && !e.InHeader && errors.Is(d.find(e.Ref).err, ErrUnknownSchema) {
		return data, nil
	}
	return d.ShowValue(data, header)
}
