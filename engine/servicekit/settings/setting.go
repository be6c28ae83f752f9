// Package settings describes and validates the settings of a service's resource, such as a connector
// or a notification target, and masks their secrets. It is pure.
package settings

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"cairn/engine/base/quantity"
	"cairn/engine/kafka/catalog"
)

// Setting describes one setting.
type Setting struct {
	// Name is the setting's key. A name that ends in "." stands for all keys with that prefix.
	Name string
	Kind Kind
	// Default applies if the setting is absent or empty. Doc is one or more sentences.
	Default, Doc string
	Required     bool
	// Secret means that the value is stored apart, and masked in responses, errors and logs.
	Secret bool
	// NeverSent means that a secret stays in the cluster, so it survives a change of the destination.
	NeverSent bool
	// FileOnly means that only cairn.toml may set the value. Every path of a file or a program needs it.
	FileOnly bool
	// Destination means that the value decides who receives the secrets. A request that changes it
	// must send the secrets again.
	Destination bool
	// OneOf, if not empty, lists the allowed values. Case is ignored, and Config returns this spelling.
	OneOf []string
	// Min and Max limit an Int, a Bytes or a Duration (in nanoseconds). A Max of zero means no limit.
	Min, Max int64
	// Check, if not nil, validates a value that is not empty. Its error need not name the setting.
	Check func(string) error
}

// Kind is the syntax of a setting's value. Spaces around a value are ignored, except for String.
type Kind string

// The kinds.
const (
	String   Kind = ""
	Int      Kind = "int"
	Bool     Kind = "boolean"
	Duration Kind = "duration" // "1m30s", "2w", or a number of milliseconds if the name ends in ".ms"
	Bytes    Kind = "bytes"    // "1048576", "1MiB" or "500MB"
	List     Kind = "list"     // separated by commas or line breaks
	Topic    Kind = "topic"    // a valid name that does not begin with "__"
	Address  Kind = "address"  // HOST:PORT, where HOST may be empty
)

// SettingError says what is wrong with one setting.
type SettingError struct{ Setting, Message string }

func (e *SettingError) Error() string { return e.Setting + ": " + e.Message }

// Invalid returns a *SettingError.
func Invalid(setting, format string, args ...any) error {
	return &SettingError{setting, fmt.Sprintf(format, args...)}
}

// SettingErrors returns every *SettingError that err wraps or joins.
func SettingErrors(err error) (list []*SettingError) {
	switch e := err.(type) { //nolint:errorlint // this function walks the tree of errors
	case *SettingError:
		return []*SettingError{e}
	case interface{ Unwrap() error }:
		return SettingErrors(e.Unwrap())
	case interface{ Unwrap() []error }:
		for _, inner := range e.Unwrap() {
			list = append(list, SettingErrors(inner)...)
		}
	}
	return list
}

// Matches reports whether the setting describes the given key.
func (s *Setting) Matches(key string) bool {
	if strings.HasSuffix(s.Name, ".") {
		return len(key) > len(s.Name) && strings.HasPrefix(key, s.Name)
	}
	return key == s.Name
}

// normalize validates a value that is not empty, and returns its canonical spelling.
func (s *Setting) normalize(value string) (string, error) {
	if s.Kind != String || len(s.OneOf) > 0 {
		value = strings.TrimSpace(value)
	}
	if len(s.OneOf) > 0 && s.Kind != List {
		i := slices.IndexFunc(s.OneOf, func(allowed string) bool { return strings.EqualFold(allowed, value) })
		if i < 0 {
			return "", fmt.Errorf("%q is not one of %s", value, strings.Join(s.OneOf, ", "))
		}
		value = s.OneOf[i]
	}
	err := s.checkKind(value)
	if err == nil && s.Check != nil {
		err = s.Check(value)
	}
	return value, err
}

func (s *Setting) checkKind(value string) error {
	switch s.Kind {
	case Int, Bytes, Duration:
		n, err := s.number(value)
		switch {
		case err != nil:
			return err
		case n < s.Min:
			return fmt.Errorf("%s is below the minimum of %s", value, s.format(s.Min))
		case s.Max != 0 && n > s.Max:
			return fmt.Errorf("%s is above the maximum of %s", value, s.format(s.Max))
		}
	case Bool:
		if !strings.EqualFold(value, "true") && !strings.EqualFold(value, "false") {
			return fmt.Errorf("%q is neither true nor false", value)
		}
	case List:
		return s.checkList(value)
	case Topic:
		return CheckTopic(value)
	case Address:
		return CheckAddress(value)
	case String:
	}
	return nil
}

func (s *Setting) checkList(value string) error {
	items := splitList(value)
	if len(items) == 0 && s.Required {
		return errors.New("the list is empty")
	}
	for _, item := range items {
		if len(s.OneOf) > 0 && !slices.Contains(s.OneOf, item) {
			return fmt.Errorf("%q is not one of %s", item, strings.Join(s.OneOf, ", "))
		}
	}
	return nil
}

func (s *Setting) number(value string) (int64, error) {
	n, err := strconv.ParseInt(value, 10, 64)
	switch {
	case s.Kind == Duration:
		text := value
		if err == nil && strings.HasSuffix(s.Name, ".ms") {
			text += "ms"
		}
		d, err := quantity.Duration(text)
		if errors.Is(err, quantity.ErrTooLarge) {
			return 0, fmt.Errorf("%q: %w", value, err)
		} else if err != nil {
			return 0, fmt.Errorf("%q is not a duration such as 500ms, 30s, 2h or 7d", value)
		}
		return int64(d), nil
	case err == nil:
		return n, nil
	case s.Kind == Int:
		return 0, fmt.Errorf("%q is not an integer", value)
	}
	if n, err = quantity.NearestBytes(value); errors.Is(err, quantity.ErrTooLarge) {
		return 0, fmt.Errorf("%q: %w", value, err)
	} else if err != nil {
		return 0, fmt.Errorf("%q is not a size such as 4096, 500MB or 1.5GiB", value)
	}
	return n, nil
}

func (s *Setting) format(n int64) string {
	if s.Kind == Duration {
		return time.Duration(n).String()
	}
	return strconv.FormatInt(n, 10)
}

func splitList(value string) (items []string) {
	for item := range strings.FieldsFuncSeq(value, func(r rune) bool { return r == ',' || r == '\n' }) {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// CheckTopic returns an error unless a connector may use a topic of this name.
func CheckTopic(name string) error {
	const nameBytesMax = 249
	switch {
	case name == "" || name == "." || name == ".." || len(name) > nameBytesMax || strings.ContainsFunc(name, isNotNameRune):
		return fmt.Errorf("%q is not a topic name: use 1 to %d letters, digits, '.', '_' and '-'", name, nameBytesMax)
	case strings.HasPrefix(name, catalog.ReservedPrefix):
		return fmt.Errorf("%q begins with two underscores, which marks an internal topic", name)
	}
	return nil
}

func isNotNameRune(r rune) bool {
	return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '.' && r != '_' && r != '-'
}

// CheckAddress returns an error unless the value is HOST:PORT, where HOST may be empty.
func CheckAddress(value string) error {
	host, port, err := net.SplitHostPort(value)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil || strings.ContainsAny(host, "/ @") {
		return fmt.Errorf("%q is not an address of the form HOST:PORT", value)
	}
	return nil
}

// Faults collects the errors of a Schema's Validate.
type Faults []error

// Refuse adds an error about a setting if wrong is true.
func (f *Faults) Refuse(wrong bool, setting, message string) {
	if wrong {
		*f = append(*f, Invalid(setting, "%s", message))
	}
}
