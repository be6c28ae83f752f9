package controller

import (
	"testing"

	"cairn/engine/kafka/catalog"
)

func TestPlansStopWhenTheTransactionIsFull(t *testing.T) {
	for _, rule := range []struct {
		name, scene string
		plan        func(*scene) (done bool)
	}{
		{"first states", "stateless", func(c *scene) bool { return reconcile(c.w, c.f, "t") }},
		{"removal", "", func(c *scene) bool { return planRemoval(c.w, "t") }},
		{"marks", "", func(c *scene) bool { return markUnflushed(c.w, c.f, c.t) }},
	} {
		for _, used := range []struct{ ops, bytes int }{{multiOpsMax, 0}, {multiOpsMax - 1, 0}, {0, multiBytesMax}, {0, multiBytesMax - 1}} {
			c := newScene(rule.scene)
			second := *c.p
			c.t.Partitions = append(c.t.Partitions, &second)
			c.w.ops, c.w.bytes = make([]catalog.Op, used.ops), used.bytes
			full := c.w.full()
			if done := rule.plan(c); done || full != (len(c.w.ops) == used.ops) {
				t.Errorf("%s after %+v: done %t with %d operations", rule.name, used, done, len(c.w.ops))
			}
		}
	}
}

func TestDryRunHasNoSizeLimit(t *testing.T) {
	c := newScene("stateless")
	c.w.unbounded, c.w.bytes = true, multiBytesMax
	if !initialStates(c.w, c.f, "t") || len(c.w.ops) != 1 {
		t.Error(c.w.ops)
	}
}
