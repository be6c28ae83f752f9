package schemafmt

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// exponentMax keeps exact arithmetic cheap. It covers every float64.
const exponentMax = 400

// parseDocument parses one JSON value, and keeps its numbers as json.Number.
func parseDocument(text string) (any, error) {
	decoder := json.NewDecoder(strings.NewReader(strings.TrimPrefix(text, "\uFEFF")))
	decoder.UseNumber()
	var document any
	if err := decoder.Decode(&document); err == io.EOF {
		return nil, errors.New("invalid JSON: the text is empty")
	} else if err != nil {
		return nil, fmt.Errorf("invalid JSON: %w", err)
	}
	if _, err := decoder.Token(); err != io.EOF {
		return nil, errors.New("invalid JSON: there is more text after the first value")
	}
	return document, checkDocument(document, 0)
}

func checkDocument(value any, depth int) error {
	if depth > DepthMax {
		return errDeep
	}
	switch value := value.(type) {
	case json.Number:
		return checkNumber(string(value))
	case []any:
		for _, item := range value {
			if err := checkDocument(item, depth+1); err != nil {
				return err
			}
		}
	case map[string]any:
		for _, member := range value {
			if err := checkDocument(member, depth+1); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkNumber limits the digits and the exponent of a JSON number.
func checkNumber(text string) error {
	if i := strings.IndexAny(text, "eE"); i >= 0 {
		if exponent, err := strconv.Atoi(text[i+1:]); err != nil || exponent > exponentMax || exponent < -exponentMax {
			return fmt.Errorf("the exponent of %.40s is not between -%d and %[2]d", text, exponentMax)
		}
	}
	return checkName(text)
}
