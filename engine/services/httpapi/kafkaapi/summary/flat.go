package summary

// Most readings are a flat JSON object. This file validates and splits such a value in one pass,
// where gjson takes one to validate it and two more for each field. It declines all other text, so
// it decides only the speed. FuzzFlat compares the two.

// membersMax bounds the members of a flat object.
const membersMax = 64

// member is a member of a flat object. A value that is a string has its quotes.
type member struct{ key, value string }

// splitFlat appends the members of an object whose values are strings, numbers, true, false or
// null. It returns false for other text, for escapes, and for white space other than a space.
func splitFlat(members []member, text string) (_ []member, ok bool) {
	if text == "" || text[0] != '{' {
		return members, false
	}
	for i := 1; len(members) < membersMax; i++ {
		key := skipSpaces(text, i)
		keyEnd := endOfString(text, key)
		colon := skipSpaces(text, keyEnd)
		if keyEnd == key || colon == len(text) || text[colon] != ':' {
			break
		}
		value := skipSpaces(text, colon+1)
		valueEnd := endOfScalar(text, value)
		i = skipSpaces(text, valueEnd)
		if valueEnd == value || i == len(text) {
			break
		}
		members = append(members, member{text[key+1 : keyEnd-1], text[value:valueEnd]})
		if text[i] != ',' {
			return members, text[i:] == "}"
		}
	}
	return members, false
}

func skipSpaces(text string, i int) int {
	for i < len(text) && text[i] == ' ' {
		i++
	}
	return i
}

func skipDigits(text string, i int) int {
	for i < len(text) && text[i]-'0' <= 9 {
		i++
	}
	return i
}

// endOfString returns the end of the string at start, or start if there is none without escapes.
func endOfString(text string, start int) int {
	if start == len(text) || text[start] != '"' {
		return start
	}
	for i := start + 1; i < len(text) && text[i] >= ' ' && text[i] != '\\'; i++ {
		if text[i] == '"' {
			return i + 1
		}
	}
	return start
}

// endOfScalar is like endOfString, and also accepts true, false, null, and a number without an
// exponent.
func endOfScalar(text string, start int) int {
	digits := start
	switch rest := text[start:]; {
	case rest == "":
		return start
	case rest[0] == '"':
		return endOfString(text, start)
	case rest[0] == '-':
		digits++
	case len(rest) > 4 && (rest[:4] == "true" || rest[:4] == "null"):
		return start + 4
	case len(rest) > 5 && rest[:5] == "false":
		return start + 5
	}
	end := skipDigits(text, digits)
	if end == digits || (text[digits] == '0' && end > digits+1) {
		return start
	}
	if end < len(text) && text[end] == '.' {
		if fractionEnd := skipDigits(text, end+1); fractionEnd > end+1 {
			return fractionEnd
		}
	}
	return end
}

// textInFlat is finder.text for a flat object.
func (f *finder) textInFlat(members []member) (text string, why reason) {
	why = missing
	for i := range members {
		switch {
		case members[i].key != f.keys[0]:
		case why != missing:
			return "", duplicate
		default:
			text, why = members[i].value, accepted
		}
	}
	switch {
	case why == missing || len(f.keys) > 1:
		return "", missing
	case text == "null":
		return "", null
	case text[0] == '"':
		return text[1 : len(text)-1], accepted
	}
	return text, accepted
}
