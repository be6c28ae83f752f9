package schemafmt

import (
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
)

func randomJSON(random *rand.Rand, depth int) string {
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	quoted := func() string {
		return `"` + pick("", "a", "b", `\u0061`, "é:", `\"`, `\\`, `\n`, `\ud83d\ude00`, "\ufffd", "c", "d", "e", pick(`\ud83d`, `\ude00`, `\x`, "\t")) + `"`
	}
	var parts []string
	switch kind := random.IntN(6); {
	case kind == 0 && depth > 0:
		for range random.IntN(4) {
			parts = append(parts, randomJSON(random, depth-1))
		}
		return "[" + strings.Join(parts, pick(",", " ,\n")) + "]"
	case kind <= 2 && depth > 0:
		for range random.IntN(4) {
			parts = append(parts, quoted()+pick(":", " : ")+randomJSON(random, depth-1))
		}
		return "{" + strings.Join(parts, ",") + "}"
	case kind == 3:
		return quoted()
	}
	return pick("null", "true", "false", "0", "-0", "1.50", "2E+400", "12345678901234567890", pick("1e401", "01", "1.", strings.Repeat("1", 513)))
}

func TestTheStrictParserAcceptsWhatTheGeneralOneKeeps(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	texts := []string{"", " ", "1 2", "{} {}", "{1:2}", "{[]:2}", "[}", "{]", `{"a"}`, `{"a":}`, "[1,]", `"` + strings.Repeat("long", 5000) + `"`}
	for depth := DepthMax - 1; depth <= DepthMax+2; depth++ {
		for _, inner := range []string{"", "1"} {
			texts = append(texts, strings.Repeat("[", depth)+inner+strings.Repeat("]", depth))
		}
	}
	for range 30_000 {
		text := []rune(randomJSON(random, 3) + " ")
		if random.IntN(4) == 0 {
			text[random.IntN(len(text))] = []rune(`{}[]",: 1\`)[random.IntN(10)]
		}
		texts = append(texts, string(text))
	}
	for _, text := range texts {
		want, err := parseDocument(text)
		if err == nil {
			err = checkLossless(text, want)
		}
		if got, ok := parseStrict(text); ok != (err == nil) || (ok && !reflect.DeepEqual(got, want)) {
			t.Fatalf("%s: got %#v and %t, want %#v and the error %v", text, got, ok, want, err)
		}
	}
}
