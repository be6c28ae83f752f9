// Package compat decides whether a reader with one schema can read the records that were written
// with another. It is pure, and the work of a comparison is bounded.
package compat

import (
	"fmt"

	"cairn/engine/format/schemafmt"
)

// Limits of one comparison. Types that refer to each other can form far more pairs, and far longer
// chains, than their texts suggest.
const (
	stepsMax = 2_000_000
	depthMax = 500
	// pairSteps is the cost of a pair whose result is remembered, and so bounds the memory.
	pairSteps = 20
	// reasonBytesMax ends the growth of a reason's path.
	reasonBytesMax = 600
)

const tooComplex = "the schemas are too complex to compare"

// Check returns why the reader cannot read all that the writer can write, or "" if it can.
func Check(reader, writer *schemafmt.Schema) (reason string) {
	b := &budget{}
	switch {
	case reader.Format() != writer.Format():
		return fmt.Sprintf("the reader's schema is %s, and the writer's is %s", reader.Format(), writer.Format())
	case reader.Format() == schemafmt.Avro:
		reason = checkAvro(b, reader.Avro(), writer.Avro())
	case reader.Format() == schemafmt.Protobuf:
		reason = checkProtobuf(reader.Protobuf(), writer.Protobuf())
	default:
		reason = checkJSON(b, reader.JSONSchema(), writer.JSONSchema())
	}
	if !b.spend(0) {
		return tooComplex
	}
	return reason
}

// budget counts the work of a comparison. Once it is exhausted, it stays so.
type budget struct{ steps, depth int }

func (b *budget) spend(steps int) bool {
	if b.steps += steps; b.steps > stepsMax || b.depth > depthMax {
		b.steps = stepsMax + 1
	}
	return b.steps <= stepsMax
}

// enter begins a level of recursion, which leave must end whatever the result.
func (b *budget) enter(steps int) bool {
	b.depth++
	return b.spend(steps)
}

func (b *budget) leave() { b.depth-- }

// within adds a place to a reason, if there is one.
func within(location, name, reason string) string {
	switch {
	case reason == "" || len(reason) > reasonBytesMax:
		return reason
	case name == "":
		return location + ": " + reason
	}
	return fmt.Sprintf("%s %.100q: %s", location, name, reason)
}

func setOf(items []string) map[string]bool {
	set := make(map[string]bool, len(items))
	for _, item := range items {
		set[item] = true
	}
	return set
}
