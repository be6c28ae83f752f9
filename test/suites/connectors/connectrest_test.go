//go:build connectors

package connectors

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cairn/test/harness"
)

// connectVersion is the release of Kafka Connect that cairn is compared with.
const connectVersion = "4.3.1"

// worker is a server of Kafka Connect's REST API. Requests name its sink as $CLASS, and that sink's own
// settings as $OWN.
type worker struct{ name, url, class, own string }

// startKafkaConnect starts a genuine worker, with cairn as its broker.
func startKafkaConnect(t *testing.T, n *node) worker {
	cache := harness.Download(t, fmt.Sprintf("need java openjdk-17-jre-headless; maven_jars connect-%[1]s org.apache.kafka:connect-runtime:%[1]s; "+
		"maven_jars connect-file-%[1]s org.apache.kafka:connect-file:%[1]s", connectVersion), "$cache")
	dir, address := t.TempDir(), harness.Address(t)
	properties := "bootstrap.servers=" + n.Kafka + "\nlisteners=http://" + address + "\ngroup.id=workers\nplugin.discovery=service_load\noffset.flush.interval.ms=500\n"
	for _, part := range []string{"key", "value"} {
		properties += part + ".converter=org.apache.kafka.connect.storage.StringConverter\n"
	}
	for _, part := range []string{"offset", "config", "status"} {
		properties += fmt.Sprintf("%[1]s.storage.topic=connect-%[1]s\n%[1]s.storage.replication.factor=1\n%[1]s.storage.partitions=1\n", part)
	}
	write(t, filepath.Join(dir, "worker.properties"), properties)
	harness.Spawn(t, "java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dlog4j2.level=ERROR",
		"-cp", fmt.Sprintf("%[1]s/connect-%[2]s/libs/*:%[1]s/connect-file-%[2]s/libs/connect-file-%[2]s.jar", cache, connectVersion),
		"org.apache.kafka.connect.cli.ConnectDistributed", filepath.Join(dir, "worker.properties"))
	awaitPort(t, address)
	return worker{"Kafka Connect", "http://" + address, "FileStreamSink", fmt.Sprintf(`"file":%q`, filepath.Join(dir, "out"))}
}

func cairnWorker(t *testing.T, n *node) worker {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(server.Close)
	return worker{"cairn", "http://" + n.HTTP + "/connect", "http-sink", fmt.Sprintf(`"url":%q`, server.URL)}
}

func (w worker) fill(text string) string {
	text = strings.ReplaceAll(text, "$CONFIG", `"connector.class":"$CLASS","topics":"lines",$OWN`)
	return strings.NewReplacer("$CLASS", w.class, "$OWN", w.own).Replace(text)
}

// exchange is a request, as "METHOD PATH [BODY]".
type exchange struct {
	request string
	// until, if not empty, repeats the request until the response contains this text.
	until string
	// differs is cairn's status, if docs/connect/connect-rest.md says that it differs from Kafka Connect's 500.
	differs int
}

type restReply struct {
	status   int
	body     string
	location bool
}

func (w worker) send(t *testing.T, x exchange) (r restReply) {
	method, rest, _ := strings.Cut(w.fill(x.request), " ")
	path, body, _ := strings.Cut(rest, " ")
	body, plain := strings.CutPrefix(body, "text/plain ")
	harness.Eventually(t, w.name+": "+x.request, func() error {
		request, _ := http.NewRequest(method, w.url+path, strings.NewReader(body))
		if request.Header.Set("Content-Type", "application/json"); plain {
			request.Header.Set("Content-Type", "text/plain")
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		data, err := io.ReadAll(response.Body)
		r = restReply{response.StatusCode, string(data), response.Header.Get("Location") != ""}
		rebalancing := r.status == http.StatusConflict && strings.Contains(r.body, "Cannot complete request")
		if err == nil && (rebalancing || !strings.Contains(r.body, x.until)) {
			err = fmt.Errorf("status %d: %s", r.status, data)
		}
		return err
	})
	return r
}

// shapeDifference returns the first path at which two JSON values have different types or keys. It
// compares every pair of two lists' elements. Settings must only be strings, and a string may be null.
func shapeDifference(path string, a, b any) string {
	switch a := a.(type) {
	case map[string]any:
		b, ok := b.(map[string]any)
		if !ok {
			return path
		}
		for _, object := range []map[string]any{a, b} {
			for key, value := range object {
				x, inA := a[key]
				y, inB := b[key]
				if _, isText := value.(string); isText && strings.HasSuffix(path, "config") {
					continue
				}
				if !inA || !inB {
					return path + "." + key
				}
				if d := shapeDifference(path+"."+key, x, y); d != "" {
					return d
				}
			}
		}
		return ""
	case []any:
		b, ok := b.([]any)
		if !ok {
			return path
		}
		for i := range len(a) * len(b) {
			if d := shapeDifference(path+"[]", a[i/len(b)], b[i%len(b)]); d != "" {
				return d
			}
		}
		return ""
	}
	kind := func(v any) string { return strings.Replace(fmt.Sprintf("%T", v), "<nil>", "string", 1) }
	if kind(a) != kind(b) {
		return path
	}
	return ""
}

func exchanges() (all []exchange) {
	add := func(requests ...string) {
		for _, request := range requests {
			all = append(all, exchange{request: request})
		}
	}
	await := func(request, text string) { all = append(all, exchange{request: request, until: text}) }
	const position = `{"offsets":[{"partition":{"kafka_topic":"lines","kafka_partition":0},"offset":{"kafka_offset":1}}]}`
	await("GET /health", `"healthy"`)
	add("GET ", "GET /", "GET /connectors", "GET /connectors/", "GET /connectors?expand=status", "GET /nothing", "GET /connector-plugins",
		"GET /connector-plugins/?connectorsOnly=false", "GET /connector-plugins/$CLASS/config", "GET /connector-plugins/nothing/config")
	for _, request := range []string{
		"GET ", "DELETE ", "GET /config", `PATCH /config {"a":"b"}`, "GET /status", "GET /tasks", "GET /tasks/0/status", "POST /tasks/0/restart", "GET /topics", "PUT /topics/reset",
		"PUT /pause", "POST /pause", "PUT /resume", "PUT /stop", "POST /restart", "POST /restart?includeTasks=true", "GET /offsets", "DELETE /offsets", "PATCH /offsets " + position,
	} {
		add(strings.Replace(request, " ", " /connectors/missing", 1))
	}
	for _, body := range []string{
		`{"name":"","config":{$CONFIG}}`, `{"config":{$CONFIG}}`, `{"name":"a","config":{}}`, `{"name":"a","config":{"connector.class":"com.example.Nothing"}}`,
		`{"name":"a","config":{$CONFIG,"name":"b"}}`, `{"name":"a","config":{$CONFIG,"tasks.max":"x"}}`, `{"name":"a","config":{"connector.class":"$CLASS",$OWN}}`,
		`text/plain {"name":"a","config":{$CONFIG}}`, `{"name":" a ","config":{$CONFIG,"tasks.max":1}}`, `{"name":"a","config":{$CONFIG}}`,
	} {
		add("POST /connectors " + body)
	}
	for _, body := range []string{"", "{", "[]", "null", `{"name":"m"}`, `{"name":"m","config":{$CONFIG,"k":[1]}}`, `{"name":"m","config":{$CONFIG},"initial_state":"x"}`, `{"name":"m","config":{$CONFIG},"x":1}`} {
		all = append(all, exchange{request: "POST /connectors " + body, differs: http.StatusBadRequest})
	}
	await("GET /connectors/a/tasks/0/status", "RUNNING")
	await("GET /connectors/a/offsets", `"kafka_offset":2`)
	await("GET /connectors/a/topics", `["lines"]`)
	add("GET /connectors", "GET /connectors/a", "GET /connectors/a/", "GET /connectors/a/config", "GET /connectors/a/status", "GET /connectors/a/tasks",
		"GET /connectors/a/tasks/1/status", "GET /connectors/a/tasks/x/status", "GET /connectors?expand=status", "GET /connectors?expand=info",
		"GET /connectors?expand=status&expand=info", "GET /connectors?expand=other", "PUT /connectors/a/config {$CONFIG}", `PUT /connectors/a/config {$CONFIG,"name":"z"}`,
		`PATCH /connectors/a/config {"tasks.max":null}`, `PATCH /connectors/a/config {"tasks.max":"x"}`)
	for _, path := range []string{"/restart", "/restart?includeTasks=true", "/restart?onlyFailed=True", "/restart?includeTasks=False", "/tasks/0/restart", "/tasks/5/restart"} {
		await("GET /connectors/a/tasks/0/status", "RUNNING")
		add("POST /connectors/a" + path)
	}
	add("PATCH /connectors/a/offsets "+position, "DELETE /connectors/a/offsets", "PUT /connectors/a/pause")
	await("GET /connectors/a/tasks/0/status", "PAUSED")
	add("PUT /connectors/a/stop")
	await("GET /connectors/a/status", "STOPPED")
	await("GET /connectors/a/status", `"tasks":[]`)
	add("GET /connectors/a", "GET /connectors/a/tasks", "GET /connectors/a/tasks/0/status", "POST /connectors/a/restart")
	await("PATCH /connectors/a/offsets "+position, "altered")
	await("GET /connectors/a/offsets", `"kafka_offset":1`)
	add(`PATCH /connectors/a/offsets {"offsets":[]}`, `PATCH /connectors/a/offsets {"offsets":[{"partition":{"x":1},"offset":null}]}`, "DELETE /connectors/a/offsets")
	await("GET /connectors/a/offsets", `"offsets":[]`)
	add("PUT /connectors/a/topics/reset", "PUT /connectors/a/resume", "PUT /connectors/b/config {$CONFIG}", `POST /connectors {"name":"c","config":{$CONFIG},"initial_state":"stopped"}`)
	await("GET /connectors/c/status", "STOPPED")
	const validate = "PUT /connector-plugins/$CLASS/config/validate "
	await(validate+`{$CONFIG,"name":"v"}`, `"error_count":0`)
	await(validate+`{$CONFIG}`, `"error_count":1`)
	await(validate+`{$CONFIG,"name":"v","tasks.max":"0"}`, `"error_count":1`)
	add(validate+`{"connector.class":"FileStreamSource"}`, "DELETE /connectors/a", "DELETE /connectors/b", "DELETE /connectors/c", "GET /connectors/a")
	return append(all, exchange{request: `PUT /connector-plugins/nothing/config/validate {"connector.class":"nothing"}`, differs: http.StatusNotFound})
}

func TestConnectRESTBesideKafkaConnect(t *testing.T) {
	n := startNode(t, "")
	n.CLI("topic", "create", "lines", "--partitions", "1")
	n.produceAll(recordsWith("lines", []string{"a", "b"})...)
	genuine, ours, all := startKafkaConnect(t, n), cairnWorker(t, n), exchanges()
	for _, x := range all {
		want, got := genuine.send(t, x), ours.send(t, x)
		if x.differs != 0 && want.status == http.StatusInternalServerError {
			want.status = x.differs
		}
		var a, b any
		errA, errB := json.Unmarshal([]byte(want.body), &a), json.Unmarshal([]byte(got.body), &b)
		path := strings.Fields(x.request + " /")[1]
		if d := shapeDifference(path, a, b); got.status != want.status || got.location != want.location || (errA == nil) != (errB == nil) || d != "" {
			t.Errorf("%s: the responses differ (%s)\nKafka Connect: %d %.600s\ncairn: %d %.600s", x.request, d, want.status, want.body, got.status, got.body)
		}
	}
	t.Logf("compared %d requests", len(all))
}

func TestKafkaConnectPy(t *testing.T) {
	venv := harness.Download(t, "python_env kafka-connect-py", "$venv")
	n := startNode(t, "")
	n.CLI("topic", "create", "lines")
	w := cairnWorker(t, n)
	script, err := os.ReadFile("testdata/kafka_connect_py.py")
	if err != nil {
		t.Fatal(err)
	}
	harness.Output(t, "", filepath.Join(venv, "bin/python"), "-c", string(script), w.url, w.fill("{$CONFIG}"))
	kc := func(args ...string) string {
		return harness.Output(t, "", append([]string{filepath.Join(venv, "bin/kc"), "--url", w.url}, args...)...)
	}
	kc("create", "--config-data", w.fill(`{"name":"by-kc","config":{$CONFIG}}`))
	kc("pause", "--all")
	if out := kc("list", "--state", "PAUSED"); !strings.Contains(out, "by-kc") {
		t.Errorf("kc list prints %s", out)
	}
}
