package recordfile

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"cairn/engine/format/timefield"
	"cairn/platform/lazy"
)

// zoneSuffix matches the zone at the end of a column's name, as in HOBO's "Date Time, GMT-04:00" and
// "Date-Time (EST/EDT)". The first group is the zone if it is a fixed offset.
var zoneSuffix = lazy.Regexp(`(?:[ ,_(\[]+(?:- )?((?:GMT|UTC)(?: ?[-+]\d[\d:]*)?)[)\]]?| ?[(\[](?:[A-Z]{1,3}[SDE]T(?:/[A-Z]{3,5})?|\pL[\pL ]+ (?:Standard|Daylight|Summer) Time)[)\]])$`)

// rounded matches a large number as a spreadsheet shortens it.
var rounded = lazy.Regexp(`^\d(\.\d{1,5})?E\+\d\d$`)

// Spellings that need a remark: a time of day alone, a date alone, twelve digits that end in a time of
// day, a number that is no compact date, and a dotted date whose first part could be a year.
var (
	clockOnly   = lazy.Regexp(`^\d\d?:\d\d(:\d\d([.,]\d+)?)?( ?[AaPp][Mm])?$`)
	dateOnly    = lazy.Regexp(`^(\d{1,4}[-./]\w{1,3}[-./]\d{1,4}|\d{8})$`)
	compactTime = lazy.Regexp(`^\d{6}([01]\d|2[0-3])[0-5]\d[0-5]\d$`)
	unixTime    = lazy.Regexp(`^(\d{9,11}|\d{13}|\d{15,})(\.\d+)?$`)
	shortYear   = lazy.Regexp(`^\d\d\.\d\d?\.\d\d(\s|$)`)
)

// assumptionOf returns the timeReader.assumption for a record and the text of its time.
func (t *timeReader) assumptionOf(object gjson.Result, text string) (assumption string) {
	switch {
	case t.Format != "":
	case unixTime().MatchString(text):
		return "reading numbers as Unix time"
	case shortYear().MatchString(text):
		assumption = "reading dates as day.month.year (for another order, use --time-format)"
	}
	if dateOnly().MatchString(text) {
		object.ForEach(func(key, value gjson.Result) bool {
			if !clockOnly().MatchString(value.Str) {
				return true
			}
			assumption = strings.TrimPrefix(assumption+"; all times are midnight: add --time-field "+excerpt(key.Str)+" for the time of day", "; ")
			return false
		})
	}
	return assumption
}

// text returns the values of a record's time fields.
func (t *timeReader) text(r Record) (string, error) {
	object := gjson.ParseBytes(r.Value)
	if !object.IsObject() {
		return "", errors.New("the value is not a JSON object")
	}
	first := t.names == nil
	if first {
		if err := t.findFields(object); err != nil {
			return "", err
		}
	}
	texts := make([]string, len(t.names))
	for i, name := range t.names {
		var field gjson.Result
		object.ForEach(func(key, value gjson.Result) bool {
			if key.Str == name {
				field = value
			}
			return !field.Exists()
		})
		switch texts[i] = field.Raw; {
		case !field.Exists():
			return "", fmt.Errorf("the record has no field %s", excerpt(name))
		case field.Type == gjson.Null:
			return "", errors.New("the field has no value; correct or delete the record")
		case field.Type == gjson.String:
			texts[i] = field.Str
		case strings.Contains(field.Raw, "E") && rounded().MatchString(field.Raw):
			return "", fmt.Errorf("%s has lost digits in a spreadsheet; format the column as a whole number, and save the file again", field.Raw)
		}
	}
	text := strings.Join(texts, " ")
	if first {
		t.assumption = t.assumptionOf(object, text)
	}
	return text, nil
}

// findFields looks up the time fields in the first record. A name may omit the zone at its end.
func (t *timeReader) findFields(object gjson.Result) error {
	var all, found []string
	object.ForEach(func(key, _ gjson.Result) bool {
		all = append(all, key.Str)
		return true
	})
	for _, wanted := range t.Fields {
		i := slices.Index(all, wanted)
		if i < 0 {
			i = slices.IndexFunc(all, func(name string) bool { return zoneSuffix().ReplaceAllString(name, "") == wanted })
		}
		if i < 0 {
			return fmt.Errorf("the record has no field %s; names are case-sensitive, and it has %s", excerpt(wanted), listNames(all))
		}
		found = append(found, all[i])
	}
	t.names = found
	for _, name := range found {
		if m := zoneSuffix().FindStringSubmatch(name); m != nil && t.Zone == nil {
			if zone, err := timefield.LoadZone(m[1]); err == nil {
				t.Zone, t.zoneFrom, t.unclearZone = zone, name, ""
			} else {
				t.unclearZone = name
			}
		}
	}
	return nil
}

func listNames(names []string) string {
	const shown = 10
	var list []string
	for _, name := range names[:min(len(names), shown)] {
		list = append(list, excerpt(name))
	}
	if len(names) > shown {
		list = append(list, fmt.Sprintf("%d more", len(names)-shown))
	} else if len(names) == 0 {
		return "none"
	}
	return strings.Join(list, ", ")
}
