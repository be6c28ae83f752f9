package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"cairn/engine/api/client"

	"github.com/spf13/cobra"
)

// Collection is the named resources below one path of /api/v1, such as /connectors.
type Collection[T any] struct {
	Area APIArea
	// Noun is in the singular. With an added s, it is also the path.
	Noun string
	// Example is the command line in the help of an Action, with %s for the verb.
	Example string
	// Fetch lists the resources.
	Fetch func(*client.Client, context.Context) ([]T, error)
	// HasSettings means that commands take settings after the name, so that a name has no "=".
	HasSettings bool
}

// Path returns the path of a resource.
func (k Collection[T]) Path(name string) (string, error) {
	switch {
	case k.HasSettings && strings.Contains(name, "="):
		return "", Usage("the first argument must be the %s's name, and not a setting", k.Noun)
	case name == "" || name == "." || name == "..":
		return "", Usage("%q is not the name of a %s", name, k.Noun)
	}
	return "/" + k.Noun + "s/" + url.PathEscape(name), nil
}

// All returns all resources.
func (k Collection[T]) All(c *cobra.Command) ([]T, error) {
	all, err := FetchAPI(c, k.Area, k.Fetch)
	if err != nil {
		return nil, fmt.Errorf("list %ss: %w", k.Noun, err)
	}
	return all, nil
}

// Each calls do for each name, even after a failure, and returns all errors.
func (k Collection[T]) Each(verb string, names []string, do func(name, path string) error) error {
	var failed []error
	for _, name := range names {
		path, err := k.Path(name)
		if err == nil {
			err = do(name, path)
		}
		if err != nil {
			failed = append(failed, fmt.Errorf("%s %s %s: %w", verb, k.Noun, name, err))
		}
	}
	return errors.Join(failed...)
}

// Show returns the body of a command that prints the named resources, or all if it has no
// arguments.
func (k Collection[T]) Show(show func(Printer, *T) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, names []string) error {
		p := NewPrinter(c)
		if len(names) > 0 {
			return k.Each("describe", names, func(_, path string) error {
				var one T
				if err := k.Area.Send(c, http.MethodGet, path, nil, &one); err != nil {
					return err
				}
				return show(p, &one)
			})
		}
		all, err := k.All(c)
		if err == nil && len(all) == 0 {
			p.Line("There are no " + k.Noun + "s.")
		}
		for i := 0; err == nil && i < len(all); i++ {
			err = show(p, &all[i])
		}
		return err
	}
}

// Action returns a command that deletes resources, or posts any other verb to them.
func (k Collection[T]) Action(verb, done, short string) *cobra.Command {
	method, suffix := http.MethodPost, "/"+verb
	if verb == "delete" {
		method, suffix = http.MethodDelete, ""
	}
	return &cobra.Command{
		Use: verb + " NAME…", Short: short, Args: cobra.MinimumNArgs(1), Example: "  " + fmt.Sprintf(k.Example, verb),
		RunE: func(c *cobra.Command, names []string) error {
			return k.Each(verb, names, func(name, path string) error {
				if err := k.Area.Send(c, method, path+suffix, nil, nil); err != nil {
					return err
				}
				text := fmt.Sprintf("%s%s %s is %s.", strings.ToUpper(k.Noun[:1]), k.Noun[1:], name, done)
				return NewPrinter(c).Result(text, map[string]any{"name": name, done: true})
			})
		},
	}
}
