package subjects

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"cairn/engine/api"
)

// Global stands for the whole registry in place of a subject.
const Global = ""

// DefaultLevel is the compatibility level unless one is set.
const DefaultLevel = "BACKWARD"

// The modes. ReadOnlyOverride on the registry takes precedence over the modes of subjects.
const (
	ReadWrite        = "READWRITE"
	ReadOnly         = "READONLY"
	ReadOnlyOverride = "READONLY_OVERRIDE"
	Import           = "IMPORT"
)

// Config says how new versions are treated. A field that is zero is inherited.
type Config struct {
	Level     string `json:"compatibilityLevel,omitempty"`
	Normalize *bool  `json:"normalize,omitempty"`
}

// Change is a change of settings. A compatibility of api.SchemaDefault removes the whole Config.
type Change struct {
	api.SchemaSettings
	Normalize *bool
}

// ParseLevel validates a compatibility level, and returns it in upper case.
func ParseLevel(text string) (string, error) {
	level := strings.ToUpper(text)
	if level != "NONE" && !slices.Contains([]string{"BACKWARD", "FORWARD", "FULL"}, strings.TrimSuffix(level, "_TRANSITIVE")) {
		return "", InvalidLevel.Errorf("Invalid compatibility level %.40q: use NONE, BACKWARD, FORWARD, FULL, BACKWARD_TRANSITIVE, FORWARD_TRANSITIVE or FULL_TRANSITIVE", text)
	}
	return level, nil
}

// Own returns the settings that are set on the subject itself.
func (s *State) Own(subject string) (config Config, mode string) {
	config, _ = s.configs.Get(subject)
	mode, _ = s.modes.Get(subject)
	return config, mode
}

// Config returns the configuration that applies to a subject.
func (s *State) Config(subject string) Config {
	own, _ := s.configs.Get(subject)
	global, _ := s.configs.Get(Global)
	return Config{cmp.Or(own.Level, global.Level, DefaultLevel), cmp.Or(own.Normalize, global.Normalize)}
}

// Mode returns the mode that applies to a subject.
func (s *State) Mode(subject string) string {
	own, _ := s.modes.Get(subject)
	global, _ := s.modes.Get(Global)
	if global == ReadOnlyOverride {
		return global
	}
	return cmp.Or(own, global, ReadWrite)
}

// Configure plans a change of settings. The subject need not exist.
func (s *State) Configure(subject string, change Change) ([]Record, error) {
	if err := CheckName(subject); err != nil && subject != Global {
		return nil, err
	}
	modeRecords, err := s.planMode(subject, strings.ToUpper(change.Mode), change.Force)
	if err != nil {
		return nil, err
	}
	config, _ := s.Own(subject)
	config.Normalize = cmp.Or(change.Normalize, config.Normalize)
	if strings.EqualFold(change.Compatibility, api.SchemaDefault) {
		config = Config{}
	} else if change.Compatibility != "" {
		if config.Level, err = ParseLevel(change.Compatibility); err != nil {
			return nil, err
		}
	}
	records := s.configRecords(subject, config)
	if err := s.checkWritable(subject); err != nil && records != nil && modeRecords == nil {
		return nil, err
	}
	return append(records, modeRecords...), nil
}

func (s *State) planMode(subject, mode string, force bool) ([]Record, error) {
	switch mode {
	case "":
		return nil, nil
	case api.SchemaDefault:
		return s.modeRecords(subject, ""), nil
	case Import:
		for name := range s.Subjects(subject, false) {
			if (subject == Global || name == subject) && !force && s.Mode(subject) != Import {
				return nil, NotPermitted.Errorf("The mode IMPORT skips compatibility checks, and subject '%s' has versions: use force to set it anyway", name)
			}
		}
	case ReadWrite, ReadOnly, ReadOnlyOverride:
	default:
		return nil, InvalidMode.Errorf("Invalid mode %.40q: use READWRITE, READONLY, READONLY_OVERRIDE or IMPORT", mode)
	}
	return s.modeRecords(subject, mode), nil
}

func (s *State) configRecords(subject string, config Config) []Record {
	switch own, _ := s.Own(subject); {
	case bytes.Equal(encode(own), encode(config)):
		return nil
	case config == Config{}:
		return s.tombstones(configRecord, subject, 0)
	}
	return []Record{newRecord(configRecord, subject, recordValue{Subject: subject, Config: config})}
}

func (s *State) modeRecords(subject, mode string) []Record {
	switch _, own := s.Own(subject); mode {
	case own:
		return nil
	case "":
		return s.tombstones(modeRecord, subject, 0)
	}
	return []Record{newRecord(modeRecord, subject, recordValue{Subject: subject, Mode: mode})}
}

func (s *State) checkWritable(subject string) error {
	if mode := s.Mode(subject); mode != ReadWrite && mode != Import {
		return NotPermitted.Errorf("The mode is %s: set the mode READWRITE first", mode)
	}
	return nil
}
