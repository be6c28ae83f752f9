package sink

import (
	"context"
	"fmt"
	"maps"

	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/services/connect/task"
	"cairn/engine/storage/hold"
)

// catalog finds the topics that a connector selects.
type catalog struct {
	client   *kafkaclient.Client
	selector hold.Selector
	matcher  *hold.Matcher
}

// openCatalog returns a catalog whose client the caller must close.
func openCatalog(env *task.Env) (c *catalog, err error) {
	c = &catalog{selector: selector(env.Config)}
	if c.matcher, err = c.selector.Compile(); err != nil {
		return nil, err
	}
	like, err := env.Kafka()
	if err != nil {
		return nil, err
	}
	defer like.Close()
	c.client = kafkaclient.Local(like)
	return c, nil
}

// topics returns the selected topics that exist. It never creates one.
func (c *catalog) topics(ctx context.Context) (map[string]*kafkaclient.Topic, error) {
	var names []string
	if len(c.selector.Patterns) == 0 {
		names = c.selector.Topics
	}
	found, err := c.client.Metadata(ctx, names)
	if err != nil {
		return nil, fmt.Errorf("list topics: %w", err)
	}
	maps.DeleteFunc(found, func(name string, t *kafkaclient.Topic) bool { return t.Err != nil || !c.matcher.Matches(name) })
	return found, nil
}

// missing returns the named topics that do not exist.
func (c *catalog) missing(found map[string]*kafkaclient.Topic) (names []string) {
	for _, name := range c.selector.Topics {
		if _, ok := found[name]; !ok {
			names = append(names, name)
		}
	}
	return names
}
