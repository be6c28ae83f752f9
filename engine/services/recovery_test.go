package services_test

import (
	"errors"
	"testing"

	v1 "cairn/engine/api"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/node"
	"cairn/engine/services"
)

func TestARecoveryStartsNewOriginsAndSkipsSchemaIDs(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, clusterOptions{Configure: func(_ int, cfg *node.Config, _ *node.Deps) { cfg.SchemaRegistry = "127.0.0.1:0" }})
	h := c.owner()
	origin := func() string { return fetchJSON[v1.Audit](h, "POST", "/topics/t/audit", nil).Partitions[0].Origin }
	register := func(subject, schema string) int32 {
		return fetchJSON[struct{ ID int32 }](h, "POST", "/schemas/subjects/"+subject+"/versions", v1.NewSchema{Schema: schema}).ID
	}
	createAudited(h, "t")
	earlier, id := origin(), register("a", `"int"`)

	var ops []jute.Op
	store := metastore.New(c.node(1).Components(t).Ensemble)
	err := store.View(func(tree *znode.Tree) { ops = services.Advance(tree, 1) })
	for _, op := range ops { // one by one, as in a recovery
		err = errors.Join(err, store.Write(t.Context(), op))
	}
	if err != nil {
		t.Fatal(err)
	}
	c.stop(1)
	c.machines.Start(t)
	h.awaitProduce("t", 0).want(200)
	if origin() == earlier {
		t.Errorf("the trail continues under the origin %s", earlier)
	}
	if next := register("b", `"long"`); next < id+100_000 {
		t.Errorf("schema ID %d follows %d", next, id)
	}
}
