package notify

import (
	"context"
	"maps"

	"cairn/engine/servicekit/resource"
	"cairn/engine/services/notify/target"
)

// kinds lets an order test a changed target. A healthy site sends nothing, so a trial would not notice
// a broken one.
func (s routes) kinds() []*resource.Kind {
	kinds := s.store.Kinds()
	kinds[0].Trial.Test = s.try
	return kinds
}

func (s routes) try(ctx context.Context, name string, values resource.Values) error {
	stored, err := s.store.All()
	if err != nil {
		return err
	}
	values = maps.Clone(values)
	for key, value := range values {
		if value == resource.Hidden {
			values[key] = stored[name][key]
		}
	}
	n := s.notifier.node
	t, err := target.Parse(name, values)
	if err == nil && t.TakesMessages() {
		err = n.client.Send(ctx, t, n.message())
	}
	if err == nil && t.PingInterval() > 0 {
		err = n.client.Ping(ctx, t)
	}
	return err
}
