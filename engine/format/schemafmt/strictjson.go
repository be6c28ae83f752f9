package schemafmt

import (
	"encoding/json"
	"encoding/json/jsontext"
	"io"
	"strings"
	"sync"
)

// strictParser builds a document from tokens, which is several times faster than encoding/json's
// reflection. It gives up on any text that parseDocument or checkLossless would refuse, and leaves
// the explanation to them.
type strictParser struct {
	text    string
	reader  strings.Reader
	decoder jsontext.Decoder
}

var strictParsers = sync.Pool{New: func() any { return new(strictParser) }}

// parseStrict returns the result of parseDocument, or false. The document's strings point into text.
func parseStrict(text string) (document any, ok bool) {
	p := strictParsers.Get().(*strictParser)
	defer strictParsers.Put(p)
	p.text = text
	p.reader.Reset(text)
	p.decoder.Reset(&p.reader, jsontext.AllowDuplicateNames(true)) // the maps show duplicates for free
	if document, ok = p.value(0); !ok {
		return nil, false
	}
	_, err := p.decoder.ReadToken()
	return document, err == io.EOF
}

func (p *strictParser) value(depth int) (any, bool) {
	if depth > DepthMax {
		return nil, false
	}
	switch p.decoder.PeekKind() {
	case '{':
		return p.object(depth)
	case '[':
		return p.array(depth)
	case '"':
		return p.quoted()
	case '0':
		number, ok := p.literal()
		return json.Number(number), ok && checkNumber(number) == nil
	case 't', 'f':
		truth, ok := p.literal()
		return truth == "true", ok
	}
	null, _ := p.literal()
	return nil, null == "null"
}

func (p *strictParser) object(depth int) (map[string]any, bool) {
	object := map[string]any{}
	p.skipBracket()
	for count := 1; p.decoder.PeekKind() != '}'; count++ {
		name, ok := p.quoted()
		if ok {
			object[name], ok = p.value(depth + 1)
		}
		if !ok || len(object) != count {
			return nil, false
		}
	}
	return object, p.skipBracket()
}

func (p *strictParser) array(depth int) ([]any, bool) {
	items := []any{}
	p.skipBracket()
	for p.decoder.PeekKind() != ']' {
		item, ok := p.value(depth + 1)
		if !ok {
			return nil, false
		}
		items = append(items, item)
	}
	return items, p.skipBracket()
}

// quoted returns the content of the next value, which must be a string unless it is invalid.
func (p *strictParser) quoted() (string, bool) {
	text, ok := p.literal()
	if !ok {
		return "", false
	}
	if !strings.Contains(text, `\`) {
		return text[1 : len(text)-1], true
	}
	content, err := jsontext.AppendUnquote(nil, text)
	return string(content), err == nil
}

// literal returns the text of the next value.
func (p *strictParser) literal() (string, bool) {
	value, err := p.decoder.ReadValue()
	end := int(p.decoder.InputOffset())
	return p.text[end-len(value) : end], err == nil
}

func (p *strictParser) skipBracket() bool {
	_, err := p.decoder.ReadToken()
	return err == nil
}
