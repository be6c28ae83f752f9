package doctor

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"cairn/engine/api"
)

// Acknowledge posts the remedies of the findings that all words match, and returns the findings that
// this clears. Without words, it only returns the findings that can be acknowledged.
func Acknowledge(all []api.Finding, words []string, post func(path string) error) ([]api.Finding, error) {
	open := slices.DeleteFunc(slices.Clone(all), func(f api.Finding) bool { return f.Remedy.Action != api.Acknowledge })
	if len(words) == 0 {
		return open, nil
	}
	posted := map[string]bool{}
	for _, f := range open {
		if !matches(f, words) || posted[f.Remedy.Path] {
			continue
		}
		if err := post(f.Remedy.Path); err != nil {
			return nil, err
		}
		posted[f.Remedy.Path] = true
	}
	if len(posted) == 0 {
		return nil, notAcknowledgeable(all, words)
	}
	return slices.DeleteFunc(open, func(f api.Finding) bool { return !posted[f.Remedy.Path] }), nil
}

// matches reports whether each word is a finding's code, its subject or a parent of that, or the
// service that acknowledges it, such as mqtt.
func matches(f api.Finding, words []string) bool {
	return !slices.ContainsFunc(words, func(word string) bool {
		return word != f.Code && !strings.HasPrefix(f.Subject+"/", word+"/") && f.Remedy.Path != Action(api.Acknowledge, word).Path
	})
}

func notAcknowledgeable(all []api.Finding, words []string) error {
	var lasting string
	for _, f := range all {
		if f.Grade != string(Fine) && matches(f, words) {
			lasting += "\n  " + f.Code + ": " + strings.ReplaceAll(f.Text, "\n", "; ")
		}
	}
	if lasting != "" {
		return errors.New("these findings last as long as their cause; a connector's loss can be acknowledged once it works again:" + lasting)
	}
	return fmt.Errorf("no finding matches %q; without a code or a subject, the command lists those that can be acknowledged", strings.Join(words, " "))
}
