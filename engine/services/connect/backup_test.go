package connect_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
	"cairn/engine/node/connecttest"
	"cairn/engine/servicekit/localtopic"
	"cairn/engine/services/connect"
	"cairn/engine/services/connect/stored"
	"cairn/engine/services/connect/task"
	"cairn/engine/storage/hold"
	"cairn/platform/unixsocket"
)

// socketPath returns a path that is short enough for a Unix socket.
func socketPath(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "connect")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return filepath.Join(dir, "socket")
}

// post sends a request to the Unix socket of node 1.
func (r *rig) post(path, contentType string, body []byte) []byte {
	r.t.Helper()
	client := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, _ string) (net.Conn, error) { return unixsocket.Dial(ctx, r.socket) },
	}}
	response, err := client.Post("http://localhost"+path, contentType, bytes.NewReader(body))
	r.ok(err)
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		r.t.Fatalf("%s: %s %s (%v)", path, response.Status, data, err)
	}
	return data
}

func TestARestoredConnectorResumes(t *testing.T) {
	files := map[int]map[string]map[string]string{1: {"file": table("machine", "")}}
	from, ctx := newRig(t, 1, files), t.Context()
	from.ok(from.next().put("line", "12"))
	topic, err := kadm.NewClient(from.Kafka(1)).CreateTopic(ctx, 1, 1, nil, "held")
	from.ok(err)
	from.ok(from.Kafka(1).ProduceSync(ctx, &kgo.Record{Topic: "held"}).FirstErr())
	from.Create("a", "once", map[string]string{"password": password})
	original := from.next()
	original.drop(3)
	state := map[string][]byte{} // more than one transaction can move
	for i := range 300 {
		state[fmt.Sprint("position ", i, "/%")] = bytes.Repeat([]byte{byte(i)}, 1000)
	}
	from.ok(original.State.Commit(ctx, task.Change{Put: state}))
	state["large"] = make([]byte, 400<<10)
	from.ok(original.put("large", string(state["large"])))
	from.Create("b", "once", nil)
	from.ok(from.next().put("other", "1"))
	from.Create("taken", "every", nil)

	// The connectors never run in the first restored cluster, but its topic grows.
	between := startRig(t, 1, nil)
	between.post("/api/v1/restore", "application/octet-stream", from.post("/api/v1/backup?unencrypted=true", "application/json", []byte("{}")))
	connecttest.Eventually(t, "the state is in place", func() bool { return len(between.znodes(1, stored.Restored)) == 1 })
	between.ok(between.Kafka(1).ProduceSync(ctx, &kgo.Record{Topic: "held"}).FirstErr())
	backup := between.post("/api/v1/backup?unencrypted=true", "application/json", []byte("{}"))

	to := startRig(t, 1, nil)
	_, err = to.Runtime(1).Create(ctx, "taken", map[string]string{task.TypeSetting: "once"}, connect.Stopped)
	to.ok(err)
	to.contains(string(to.post("/api/v1/restore", "application/octet-stream", backup)), "connector taken was not restored", "resume NAME`: a", "their tables: file")
	list, err := to.Runtime(1).List(ctx)
	if err != nil || len(list) != 4 || list[0].Target != connect.Paused || list[3].Type != "once" {
		t.Fatalf("the restored cluster has %+v (%v)", list, err)
	}
	to.contains(to.request(1, "/doctor"), "connector a: it was restored from a backup")
	to.wantGrade(t, 0, "connector-restored", false)
	to.wantGrade(t, 61*time.Second, "connector-restored", true)
	connecttest.Eventually(t, "the paused connector has its hold", func() bool { return len(to.znodes(1, hold.SelectorPath("a"))) > 0 })
	to.ok(to.Runtime(1).SetTarget(ctx, "a", connect.Running))
	run := to.next()
	if run.Config.String("password") != password || run.Origin != original.ClusterID || run.ClusterID == run.Origin {
		t.Fatalf("the restored task has the origin %s, or lacks its secret", run.Origin)
	}
	for key, value := range state {
		if !bytes.Equal(run.State.Get(key), value) {
			t.Fatalf("the key %q differs", key)
		}
	}
	if keys := run.State.Keys(); len(keys) != len(state)+1 {
		t.Fatalf("the state has %d keys, want %d", len(keys), len(state)+1)
	}
	var facts stored.Restore
	to.ok(json.Unmarshal(run.State.Get(task.RestoredKey), &facts))
	topics, err := kadm.NewClient(to.Kafka(1)).ListTopics(ctx)
	to.ok(err)
	id := topics["held"].ID
	if want := (stored.RestoredTopic{ID: id[:], Was: topic.ID[:], Ends: []int64{1}}); facts.Cluster != run.Origin || !reflect.DeepEqual(facts.Topics["held"], want) {
		t.Fatalf("got %+v, want %+v", facts, want)
	}
	to.Await(1, "a", reports("input-deleted=3"))

	to.ok(to.Runtime(1).Delete(ctx, "a"))
	to.Stop(1)
	to.files = files
	to.Open(1)
	if run = to.next(); string(run.State.Get("line")) != "12" || run.State.Get(task.RestoredKey) == nil || run.Origin != original.ClusterID {
		t.Fatalf("the connector of cairn.toml has the keys %q and the origin %s", run.State.Keys(), run.Origin)
	}
}

func TestABackupKeepsTheLossOfAConnectorThatHasNeverRun(t *testing.T) {
	from, ctx := newRig(t, 1, nil), t.Context()
	kafka := from.Kafka(1)
	_, err := kadm.NewClient(kafka).CreateTopic(ctx, 1, 1, nil, "held")
	from.ok(err)
	_, err = from.Runtime(1).Create(ctx, "a", map[string]string{task.TypeSetting: "once"}, connect.Paused)
	from.ok(err)
	for range 5 {
		from.ok(kafka.ProduceSync(ctx, &kgo.Record{Topic: "held"}).FirstErr())
	}
	_, err = kadm.NewClient(kafka).DeleteRecords(ctx, kadm.OffsetsList{{Topic: "held", At: 3}}.Offsets())
	from.ok(err)
	for range 2 { // the next backup does not count them again
		to := startRig(t, 1, nil)
		to.post("/api/v1/restore", "application/octet-stream", from.post("/api/v1/backup?unencrypted=true", "application/json", []byte("{}")))
		to.Await(1, "a", func(s connect.Status) bool {
			return slices.ContainsFunc(s.Findings, func(f task.Finding) bool { return f.Code == "input-deleted-before-backup" && f.Records == 3 })
		})
		from = to
	}
}

func TestARestoreRewindsTheConnectorsThatTheTargetHas(t *testing.T) {
	files := map[int]map[string]map[string]string{1: {"file": table("once", "")}}
	from, ctx := newRig(t, 1, files), t.Context()
	file := from.next()
	from.ok(file.put("position", "1"))
	from.Create("a", "once", map[string]string{"password": password})
	a := from.next()
	from.ok(a.put("position", "1"))
	backup := from.post("/api/v1/backup?unencrypted=true", "application/json", []byte("{}"))
	from.ok(a.put("position", "2"))
	from.ok(a.put("later", "2"))

	replacement := startRig(t, 1, files)
	replacement.ok(replacement.next().put("later", "2"))
	for to, original := range map[*rig]*run{from: a, replacement: file} {
		to.contains(string(to.post("/api/v1/restore", "application/octet-stream", backup)), "resume NAME`: a, file")
		to.Await(1, original.Name, connecttest.In(connect.Paused))
		to.ok(to.Runtime(1).SetTarget(ctx, original.Name, connect.Running))
		run := to.next()
		if string(run.State.Get("position")) != "1" || run.State.Get("later") != nil || run.State.Get(task.RestoredKey) == nil {
			t.Fatalf("%s has the keys %q and the position %s", run.Name, run.State.Keys(), run.State.Get("position"))
		}
		if run.Instance != original.Instance || run.Origin != original.ClusterID || run.Config.String("password") != original.Config.String("password") {
			t.Fatalf("%s has another instance, origin or secret", run.Name)
		}
	}
}

func TestTheTopicsOfTransformsDoNotPreventARestore(t *testing.T) {
	const models, other = "__cairn_transform_models", "__cairn_transform.other"
	r, ctx := newRig(t, 1, nil), t.Context()
	write := func(topic string) {
		client := r.Kafka(1, kgo.ClientID("__admin_client"))
		_, err := localtopic.Ensure(ctx, client, topic, 1, nil)
		r.ok(err)
		r.ok(client.ProduceSync(ctx, &kgo.Record{Topic: topic}).FirstErr())
	}
	write(models)
	backup := r.post("/api/v1/backup?unencrypted=true", "application/json", []byte("{}"))
	write(models)
	write(other)
	r.contains(string(r.post("/api/v1/restore", "application/octet-stream", backup)), "topic "+models+": the backup's models")
	ends, err := kadm.NewClient(r.Kafka(1)).ListEndOffsets(ctx, models, other)
	if err != nil || ends[models][0].Offset != 1 || ends[other][0].Offset != 1 {
		t.Fatalf("the topics end at %v (%v)", ends, err)
	}
}

// 3a362fa restored all connectors with one ID.
func TestConnectorsWithOneIDAreSeparated(t *testing.T) {
	r, ctx := newRig(t, 1, nil), t.Context()
	store := metastore.New(r.Node(1).Components(t).Ensemble)
	ops := metastore.Upsert(catalog.RestorePath, nil) // keeps the worker waiting until the state exists
	for name, neverRun := range map[string]bool{"0": true, "a": false, "b": false, "c": false, "z": true} {
		d := stored.Definition{Type: "once", Target: "PAUSED", Restored: neverRun}
		ops = append(ops, metastore.Upsert(stored.Definitions+"/"+name, stored.Marshal(d))...)
	}
	r.ok(store.Write(ctx, ops...))
	var stat jute.Stat
	r.ok(store.View(func(t *znode.Tree) { _, stat, _ = t.Peek(stored.Definitions + "/a") }))
	ops = metastore.Upsert(stored.SlotPath(stat.Czxid, 0)+"/"+stored.KeyName("position"), []byte("7"))
	r.ok(store.Write(ctx, append(ops, jute.Op{Type: jute.OpDelete, Path: catalog.RestorePath, Version: -1})...))
	connecttest.Eventually(t, "the state is copied", func() bool { return strings.Count(fmt.Sprint(r.znodes(1, stored.States)), "kposition") == 3 })
	var runs []*run
	for _, name := range []string{"a", "b", "c"} {
		r.ok(r.Runtime(1).SetTarget(ctx, name, connect.Running))
		runs = append(runs, r.next())
	}
	for _, run := range runs {
		if keys := run.State.Keys(); len(keys) != 1 || string(run.State.Get("position")) != "7" {
			t.Fatalf("%s has the keys %q", run.Name, keys)
		}
		r.ok(run.put("position", "8"))
		r.Await(1, run.Name, reports("connector-positions-shared"))
	}
	connecttest.Eventually(t, "all are separated", func() bool { return strings.Count(fmt.Sprint(r.znodes(1, stored.States)), "separated-") == 4 })
	for _, name := range []string{"0", "z"} {
		r.ok(r.Runtime(1).SetTarget(ctx, name, connect.Running))
		if keys := r.next().State.Keys(); len(keys) != 0 {
			t.Fatalf("%s has the keys %q of other connectors", name, keys)
		}
		r.Await(1, name, reports())
	}
}
