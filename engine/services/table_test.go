package services_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cairn/engine/control/doctor"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/znode"
	"cairn/engine/node"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/service"
	"cairn/engine/servicekit/table"
)

// kitCluster returns each node's Env, by ID. Each node has the finding kit-ID.
func kitCluster(t *testing.T, nodes int) (*cluster, map[int]*service.Env) {
	envs := map[int]*service.Env{}
	return newCluster(t, clusterOptions{Nodes: nodes, Configure: func(id int, cfg *node.Config, _ *node.Deps) {
		open := func(_ service.Config, env *service.Env) (service.Service, error) {
			envs[id] = env
			return service.Service{Findings: func() []doctor.Finding {
				return []doctor.Finding{{Grade: doctor.Bad, Code: doctor.Code(fmt.Sprint("kit-", id))}, {Grade: doctor.Bad, Code: "fleet-own"}}
			}}, nil
		}
		*cfg = cfg.With(t, node.Adjust{Services: []service.Entry{{Name: "kit", Open: open}}})
	}}), envs
}

func TestTableSerializesWritersAndWritesOnlyChanges(t *testing.T) {
	t.Parallel()
	_, envs := kitCluster(t, 1)
	ctx, e := t.Context(), envs[1].Ensemble
	numbers := table.Table[int]{Ensemble: e, Path: "/cairn/numbers", CountMax: 3, Encode: table.EncodeJSON[int], Decode: table.DecodeJSON[int]}
	var followed atomic.Pointer[table.Rows]
	defer must(numbers.Follow(func(rows table.Rows) { followed.Store(&rows) }))(t)()
	if must(numbers.Delete(ctx, "none"))(t) || numbers.Put(ctx, "a/b", 1) == nil || numbers.Put(ctx, "", 1) == nil {
		t.Fatal("a missing row was deleted, or an invalid name accepted")
	}
	exists := true
	err := metastore.New(e).View(func(tree *znode.Tree) { _, _, exists = tree.Peek(numbers.Path) })
	if err != nil || exists {
		t.Fatal("an unused table has a znode")
	}

	var writers sync.WaitGroup
	for i := range 8 {
		writers.Go(func() {
			err := numbers.Update(ctx, func(rows table.Rows) (table.Change[int], error) {
				n, _ := numbers.Decode("", rows["count"].Data)
				return table.Change[int]{Put: map[string]int{"count": n + 1}}, nil
			})
			if err != nil {
				t.Error(err)
			}
			_ = numbers.Put(ctx, fmt.Sprint(i), i) // all but two exceed the limit
		})
	}
	writers.Wait()
	if all := must(numbers.All())(t); all["count"] != 8 || len(all) != 3 || len(*followed.Load()) != 3 {
		t.Fatalf("the rows are %v, and Follow has %d", all, len(*followed.Load()))
	}
	before := followed.Load()
	if err := numbers.Put(ctx, "count", 8); err != nil || followed.Load() != before {
		t.Fatalf("an unchanged row was written: %v", err)
	}
	if !must(numbers.Delete(ctx, "count"))(t) || len(*followed.Load()) != 2 {
		t.Fatal("Follow lacks the deletion")
	}
}

func TestStoredBytesAreThoseOfTheRelease(t *testing.T) {
	t.Parallel()
	c, envs := kitCluster(t, 1)
	h, url := c.owner(), newChatServer(t).url
	h.do("PUT", "/site", fields{"name": "Linz"}).want(200)
	h.do("PUT", "/notifications/chat", fields{"config": fields{"url": url + " ", "ignore": "disk-slow, clock-wrong", "token": ""}}).want(204)
	h.do("POST", "/mqtt/acls", allowMQTT("*", "a")).want(200)
	for path, want := range map[string]string{
		"/cairn/site/name":          "Linz",
		"/cairn/secret/notify/chat": `{"config":{"ignore":"disk-slow, clock-wrong","url":"` + url + `"}}`,
		"/cairn/secret/mqtt-acls/1f23f211c14c4f11b9f892865890a5f8": string(must(json.Marshal(allowMQTT("*", "a").ACLs[0]))(t)),
	} {
		if got := string(must(metastore.New(envs[1].Ensemble).Read(path))(t)); got != want {
			t.Errorf("%s has %q, want %q", path, got, want)
		}
	}
}

// The names and the JSON of the queries are those of 4e93a59a.
func TestFindingsAndShutdownsOfOtherNodes(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, envs := kitCluster(t, 3)
	ctx, view := t.Context(), envs[1].Diagnoses
	eventually(t, "node 1 has each node's own finding", func() bool {
		found := 0
		for _, r := range view.All(ctx, view.Diagnose()) {
			if slices.ContainsFunc(r.Value.Findings, func(f doctor.Finding) bool { return string(f.Code) == fmt.Sprint("kit-", r.Node) }) {
				found++
			}
		}
		return found == 3
	})
	for _, r := range host.QueryOthers[fields](ctx, envs[1].Host, envs[1].Members(), "fleet-health", nil) {
		if r.Err != nil || r.Value["version"] != "test" || r.Value["disk_used_percent"] == nil || strings.Contains(fmt.Sprint(r.Value["findings"]), "fleet-own") {
			t.Errorf("fleet-health: %+v", r)
		}
	}

	var mu sync.Mutex
	var received []string
	const query = "notify-shutdown"
	for _, down := range []bool{true, false} {
		err := envs[2].Host.Query(ctx, 1, query, fields{"node": 2, "down": down}, new(any))
		if got := envs[1].Shutdowns.Within(time.Hour); err != nil || slices.Contains(got, 2) != down {
			t.Fatalf("after %s with %v, the nodes are %v: %v", query, down, got, err)
		}
	}
	envs[2].Host.Handle(query, func(request json.RawMessage) (any, error) {
		mu.Lock()
		defer mu.Unlock()
		received = append(received, string(request))
		return struct{}{}, nil
	})
	have := func(want ...string) func() bool {
		return func() bool {
			mu.Lock()
			defer mu.Unlock()
			return slices.Equal(received, want)
		}
	}
	const ready, down = `{"node":3,"down":false}`, `{"node":3,"down":true}`
	envs[1].Shutdowns.Close() // no service uses it, so it sends nothing
	envs[3].Shutdowns.Use("kit", true)
	eventually(t, "node 3 announces that it is ready", have(ready))
	eventually(t, "node 3 serves", func() bool { return envs[3].Health.CheckReady() == nil })
	c.stop(3)
	eventually(t, "node 3 announces its shutdown", have(ready, down))
	if got := envs[1].Shutdowns.Within(time.Hour); !slices.Equal(got, []int32{3}) {
		t.Errorf("the nodes that have shut down are %v", got)
	}
}
