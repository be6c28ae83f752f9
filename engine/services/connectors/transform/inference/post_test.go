package inference_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cairn/engine/services/connectors/transform/inference"
	"cairn/engine/services/connectors/transform/steps"
)

type exchange struct {
	request  string // "" accepts any
	status   int
	response string
}

// run sends values through an inference step to a server that follows a script. It returns the output,
// then the dead letters' reasons or the error.
func run(t *testing.T, settings string, script []exchange, values ...string) (lines []string) {
	t.Helper()
	pending := make(chan exchange, len(script))
	for _, e := range script {
		pending <- e
	}
	close(pending)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		e, ok := <-pending
		if !ok || e.request != "" && string(body) != e.request || r.Method != "POST" || r.URL.Path != "/v2/models/m/infer" {
			t.Errorf("%s %s %s, want %s", r.Method, r.URL, body, e.request)
			e.status = 500
		}
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(e.status)
		io.WriteString(w, e.response)
	}))
	defer server.Close()
	d, err := steps.Parse("[[step]]\ntype = 'inference'\nurl = '" + server.URL + "/v2/models/m/infer'\n" + settings)
	if err != nil {
		t.Fatal(err)
	}
	p, _ := steps.New(d, steps.Env{Infer: newClient(t, d.URLs()...).Post})
	var records []steps.Record
	for _, value := range values {
		records = append(records, steps.Record{Value: []byte(value)})
	}
	result, err := p.Process(t.Context(), records)
	for _, r := range result.Records {
		lines = append(lines, string(r.Value))
	}
	for _, d := range result.DeadLetters {
		lines = append(lines, d.Reason)
	}
	if err != nil {
		lines = append(lines, fmt.Sprint("failed: ", err))
	}
	if len(pending) > 0 {
		t.Errorf("%d requests are missing", len(pending))
	}
	return lines
}

func newClient(t *testing.T, urls ...string) *inference.Client {
	c := &inference.Client{Transport: &http.Transport{}, URLs: urls, Redact: strings.NewReplacer("s3cret", "[hidden]").Replace}
	t.Cleanup(c.Transport.CloseIdleConnections)
	return c
}

func expect(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestBatches(t *testing.T) {
	expect(t, run(t, "fields = ['a', 'b']\nbatch = 2\noutputs = ['y', 'p']", []exchange{
		{`{"inputs":[{"name":"input-0","shape":[2,2],"datatype":"FP32","data":[1,2,3,4.5]}],"outputs":[{"name":"y"},{"name":"p"}]}`, 200,
			`{"outputs":[{"name":"y","shape":[2],"data":[9007199254740993,"b"]},{"name":"p","shape":[2,2],"data":[[0.1,0.9],[1,0]]}]}`},
		{"", 200, `{"outputs":[{"name":"y","shape":[],"data":[true]}]}`},
	}, `{"a":1,"b":2}`, `{"a":1}`, `{"a":3,"b":4.5}`, `{"a":5,"b":6}`),
		`{"a":1,"b":2,"prediction":{"p":[0.1,0.9],"y":9007199254740993}}`, `{"a":3,"b":4.5,"prediction":{"p":[1,0],"y":"b"}}`,
		`{"a":5,"b":6,"prediction":{"y":true}}`, "step 1 (inference): field .b is missing or null")
}

func TestTextAndVectors(t *testing.T) {
	const one = `{"outputs":[{"name":"y","shape":[1],"data":[1]}]}`
	run(t, "fields = 'line'\ndatatype = 'BYTES'\ninput = 'text'",
		[]exchange{{`{"inputs":[{"name":"text","shape":[1,1],"datatype":"BYTES","data":["a\"b"]}]}`, 200, one}}, `{"line":"a\"b"}`)
	got := run(t, "vector = 'v'\ndatatype = 'INT64'", []exchange{
		{`{"inputs":[{"name":"input-0","shape":[1,2],"datatype":"INT64","data":[1,2]}]}`, 200, one}, {"", 200, one},
	}, `{"v":[1,2]}`, `{"v":[1]}`, `{"v":[0.5]}`)
	expect(t, got[2:], "step 1 (inference): 0.5 is not an integer below 2^53, as the datatype INT64 requires")
}

func TestRejectedBatchIsRetriedRecordByRecord(t *testing.T) {
	const one = `{"outputs":[{"name":"y","shape":[1],"data":[1]}]}`
	for _, first := range []exchange{{"", 400, ""}, {"", 200, one}, {"", 200, strings.Repeat(" ", 5<<20)}} {
		bad, good := exchange{"", 422, `{"error":"negative"}`}, exchange{"", 200, one}
		expect(t, run(t, "fields = 'a'", []exchange{first, bad, good, bad, good, bad, bad, good}, `{"a":-1}`, `{"a":1}`),
			`{"a":1,"prediction":{"y":1}}`, `step 1 (inference): the inference server responds with 422 Unprocessable Entity: "negative"`)
	}
}

func TestOutagesLoseNoRecord(t *testing.T) {
	for _, e := range []exchange{{"", 503, "loading"}, {"", 404, "{}"}, {"", 307, ""}, {"", 200, "<html>"}} {
		if got := run(t, "fields = 'a'", []exchange{e}, `{"a":1}`); len(got) != 1 || !strings.HasPrefix(got[0], "failed: ") {
			t.Errorf("%v gives %q", e, got)
		}
	}
}

func TestStatus500IsTheRecordsFaultOnlyIfTheModelWorks(t *testing.T) {
	const one, scored = `{"outputs":[{"name":"y","shape":[1],"data":[1]}]}`, `,"prediction":{"y":1}}`
	const reason = `step 1 (inference): the inference server responds with 500 Internal Server Error: "bad"`
	respond := func(value, status, times int) []exchange {
		e := exchange{fmt.Sprintf(`{"inputs":[{"name":"input-0","shape":[1,1],"datatype":"FP32","data":[%d]}]}`, value), status, one}
		if status != 200 {
			e.response = "bad"
		}
		return slices.Repeat([]exchange{e}, times)
	}
	const settings, five, seven = "fields = 'a'\nbatch = 1", `{"a":5}`, `{"a":7}`
	// The probe is an earlier request, or else a row of ones.
	expect(t, run(t, settings, slices.Concat(respond(5, 200, 1), respond(7, 500, 3), slices.Repeat(append(respond(5, 200, 1), respond(7, 500, 2)...), 2)), five, seven), `{"a":5`+scored, reason)
	expect(t, run(t, settings, slices.Concat(respond(7, 500, 3), slices.Repeat(append(respond(1, 200, 1), respond(7, 500, 2)...), 2), respond(5, 200, 1)), seven, five), `{"a":5`+scored, reason)
	// A server that recovers, or that fails on everything, causes no dead letter.
	expect(t, run(t, settings, slices.Concat(respond(7, 500, 3), respond(1, 200, 1), respond(7, 200, 1)), seven), `{"a":7`+scored)
	expect(t, run(t, settings, slices.Concat(respond(5, 200, 1), respond(7, 500, 3), respond(5, 500, 1), respond(1, 500, 1)), five, seven), "failed: "+reason)
}

func TestOnlyAWorkingModelRejectsARecord(t *testing.T) {
	for name, fail := range map[string]http.HandlerFunc{
		"400":   func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(400) },
		"502":   func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(502) },
		"reset": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		t.Run(name, func(t *testing.T) {
			var loading atomic.Bool
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				if loading.Load() || !strings.HasPrefix(string(body), "good") && r.URL.Path != "/m/ready" {
					fail(w, r)
				}
			}))
			defer server.Close()
			c := newClient(t, server.URL+"/m/infer")
			want := func(body string, rejected bool) {
				t.Helper()
				for range 10 {
					_, err := c.Post(t.Context(), steps.Call{URL: c.URLs[0], Timeout: time.Minute, Body: []byte(body), Probe: []byte("ones")})
					if _, got := errors.AsType[*steps.Rejection](err); got != rejected {
						t.Fatalf("%s, loading %v: %v", body, loading.Load(), err)
					}
				}
			}
			loading.Store(true)
			want("good", false)
			loading.Store(false)
			want("first", name == "400")
			want("good", false)
			want("bad", true)
			loading.Store(true)
			want("good too", false)
		})
	}
}

func TestCredentialsReachOnlyTheirServer(t *testing.T) {
	echo := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusUnauthorized)
		fmt.Fprintf(w, "got <%s>", r.Header.Get("X-Key"))
	})
	own, other := httptest.NewServer(echo), httptest.NewServer(echo)
	defer own.Close()
	defer other.Close()
	c := newClient(t, own.URL+"/infer", other.URL+"/infer?key=private")
	c.Server, c.Credentials = strings.ToUpper(own.URL)+"/", http.Header{"X-Key": {"s3cret"}}
	post := func(url string) string {
		_, err := c.Post(t.Context(), steps.Call{URL: url, Timeout: time.Minute})
		return fmt.Sprint(err)
	}
	const prefix = "the inference server responds with 401 Unauthorized: "
	expect(t, []string{post(c.URLs[0]), post(c.URLs[1]), post(own.URL + "/other")}, prefix+`"got <[hidden]>"`,
		prefix+`"got <>"; the transform has no credentials for it: set inference.server=`+other.URL+" and inference.token with `cairn connect update`",
		inference.ErrUnknownServer.Error())
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := c.Post(ctx, steps.Call{URL: c.URLs[1]}); err == nil || strings.Contains(err.Error(), "private") {
		t.Errorf("a failed request gives %v", err)
	}
	expect(t, []string{inference.Origin("https://Host/a"), inference.Origin("http://[::1]"), inference.Origin("https://a:b@host"), inference.Origin("host:80")},
		"https://host:443", "http://[::1]:80", "", "")
}
