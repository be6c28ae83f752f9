package route

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"pgregory.net/rapid"

	"cairn/engine/auth"
	"cairn/engine/base/limits"
	"cairn/engine/httpserver"
	"cairn/platform/observe"
	"cairn/platform/timetest"
)

func TestPagesHaveEveryItemOnceAndInOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		items := rapid.SliceOfDistinct(rapid.Map(rapid.SliceOfN(rapid.Byte(), 0, 2), func(b []byte) string { return string(b) }), rapid.ID).Draw(t, "items")
		q := PageRequest{Limit: rapid.Int32Range(1, 8).Draw(t, "limit")}
		var got []string
		for {
			page, err := Paginate(q, items, rapid.ID)
			if got = append(got, page.Items...); err != nil || int(page.Total) != len(items) || page.Items == nil {
				t.Fatalf("%+v, %v", page, err)
			}
			if page.Next == "" {
				break
			}
			if q.After = page.Next; len(page.Items) != int(q.Limit) || len(got) >= len(items) {
				t.Fatalf("a page of %d items has a cursor", len(page.Items))
			}
		}
		if want := slices.Sorted(slices.Values(items)); !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	})
}

func TestValuesSurviveJSON(t *testing.T) {
	type values struct {
		Number Int64
		Data   *Bytes
	}
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.Int64().Draw(t, "number")
		data := rapid.OneOf(rapid.SliceOf(rapid.Byte()), rapid.Map(rapid.String(), func(s string) []byte { return []byte(s) }), rapid.Just[[]byte](nil)).Draw(t, "data")
		line, err := Line(values{Int64(n), NewBytes(data)})
		var got, bare values
		err = errors.Join(err, DecodeJSON(line, &got), DecodeJSON(fmt.Appendf(nil, `{"Number":%d}`, n), &bare))
		decoded, decodeErr := got.Data.Decode()
		if err != nil || decodeErr != nil || !strings.Contains(string(line), fmt.Sprintf(`"%d"`, n)) || got.Number != Int64(n) || bare.Number != Int64(n) ||
			string(decoded) != string(data) || (decoded == nil) != (data == nil) {
			t.Fatalf("%s: %v, %v", line, err, decodeErr)
		}
	})
}

func TestCountValuesNeverCountsTooFew(t *testing.T) {
	// A tree returns a JSON value and the number of values in it.
	type tree struct {
		value any
		count int
	}
	var trees func(depth int) *rapid.Generator[tree]
	trees = func(depth int) *rapid.Generator[tree] {
		return rapid.Custom(func(t *rapid.T) tree {
			text := rapid.StringOf(rapid.RuneFrom([]rune(`"\,[{a`))).Draw(t, "text")
			if depth == 0 || rapid.Bool().Draw(t, "leaf") {
				return tree{text, 1}
			}
			list, count := []any{}, 2
			for _, child := range rapid.SliceOfN(trees(depth-1), 0, 4).Draw(t, "children") {
				list, count = append(list, child.value), count+child.count
			}
			return tree{map[string]any{text: list}, count}
		})
	}
	rapid.Check(t, func(t *rapid.T) {
		v := trees(3).Draw(t, "tree")
		text, _ := json.Marshal(v.value)
		if got := countValues(text); got < v.count || got > 2*v.count {
			t.Fatalf("%s has %d values, counted %d", text, v.count, got)
		}
	})
}

func TestSessionsExpireAndAreLimited(t *testing.T) {
	var s sessions
	add := func(name string, now time.Duration) string {
		return tokenOf(s.add(session{user: auth.External(name)}, now))
	}
	valid := func(token string, now time.Duration) bool { _, ok := s.use(token, now); return ok }
	idle, busy := add("idle", 0), add("busy", 0)
	for now := time.Duration(0); now <= limits.APISessionAgeMax; now += limits.APISessionIdleMax {
		if !valid(busy, now) {
			t.Fatalf("a used session ended after %v", now)
		}
	}
	if valid(idle, limits.APISessionIdleMax+1) || valid(busy, limits.APISessionAgeMax+1) {
		t.Error("a session outlived its limit")
	}

	s = sessions{}
	other, first := add("other", 0), add("eager", 1)
	for i := range 2 * limits.APISessionsMax {
		add("eager", time.Duration(2+i))
	}
	if !valid(other, 0) || valid(first, 1) || len(s.open) != 1+limits.APISessionsPerUserMax {
		t.Errorf("one user's logins left %d sessions", len(s.open))
	}
	for i := range 2 * limits.APISessionsMax {
		add(fmt.Sprint(i), time.Second)
	}
	if len(s.open) != limits.APISessionsMax {
		t.Errorf("%d sessions", len(s.open))
	}
}

// handlerWith returns an API that admits every caller.
func handlerWith(routes func(*Table)) http.Handler {
	a := New(Config{Routes: routes}, Deps{Log: observe.Discard().Log, Now: func() time.Duration { return 0 }})
	return a.Handler(func(*httpserver.Section, *http.Request, httpserver.Claim) (httpserver.Login, *httpserver.Refusal) {
		return httpserver.Login{}, nil
	})
}

// counted is a type that counts how often its schema is built.
type counted string

var schemasBuilt int

func (counted) Schema(huma.Registry) *huma.Schema {
	schemasBuilt++
	return &huma.Schema{Type: huma.TypeString}
}

func TestARequestBuildsOnlyTheSchemasThatItNeeds(t *testing.T) {
	schemasBuilt = 0
	handler := handlerWith(func(t *Table) {
		for _, id := range []string{"a", "b"} {
			Handle(t, Route{ID: id, Method: "PUT", Path: "/" + id}, func(_ context.Context, in *struct{ Body counted }) (counted, error) {
				return in.Body, nil
			})
		}
	})
	for i, path := range []string{"/a", "/a", "/b"} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPut, Prefix+path, strings.NewReader(`"x"`))
		r.Header.Set("Content-Type", "application/json")
		if handler.ServeHTTP(w, r); w.Code != http.StatusOK || schemasBuilt != 1+i/2 {
			t.Fatalf("request %d: status %d, %d schemas: %s", i, w.Code, schemasBuilt, w.Body)
		}
	}
}

func TestAStreamOutlastsTheServersTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 50 * time.Millisecond
		handler := handlerWith(func(t *Table) {
			HandleStream(t, Route{ID: "s", Method: "GET", Path: "/s"}, func(ctx context.Context, _ *struct{}, out *Stream[string]) error {
				err := out.Flush()
				<-time.After(4 * timeout) // lets the timeouts pass
				return errors.Join(err, ctx.Err(), out.Send("late"))
			})
		})
		server := &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute, ReadTimeout: timeout, WriteTimeout: timeout}
		l, err := timetest.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		go func() { _ = server.Serve(l) }()
		defer server.Close()
		client := http.Client{Transport: &http.Transport{DialContext: timetest.DialContext}}
		r, err := client.Get("http://" + l.Addr().String() + Prefix + "/s")
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		if body, err := io.ReadAll(r.Body); err != nil || strings.TrimSpace(string(body)) != `"late"` {
			t.Errorf("%q, %v", body, err)
		}
	})
}

func TestAnIdleStreamSendsEmptyLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := httptest.NewRecorder()
		handlerWith(func(t *Table) {
			HandleStream(t, Route{ID: "s", Method: "GET", Path: "/s"}, func(_ context.Context, _ *struct{}, out *Stream[int32]) error {
				err := out.Send(1)
				time.Sleep(2*keepAliveInterval + time.Second)
				return errors.Join(err, Errorf(409, "late", "too late"))
			})
		}).ServeHTTP(w, httptest.NewRequest("GET", Prefix+"/s", nil))
		time.Sleep(time.Hour)
		if want := "1\n\n\n" + `{"error":{"status":409,"code":"late","message":"too late"}}` + "\n"; w.Body.String() != want || w.Code != 200 {
			t.Errorf("%d %q", w.Code, w.Body)
		}
	})
}

func TestAFailedDownloadIsNotComplete(t *testing.T) {
	server := httptest.NewServer(handlerWith(func(t *Table) {
		HandleDownload(t, Route{ID: "d", Method: "GET", Path: "/d"}, []string{"text/csv"}, func(_ context.Context, _ *struct{}, out *Download) error {
			out.Start("text/csv", "a\r\n\".csv")
			_, err := io.WriteString(out, "a,b\n")
			return errors.Join(err, out.Flush(), io.ErrUnexpectedEOF)
		})
	}))
	defer server.Close()
	r, err := server.Client().Get(server.URL + Prefix + "/d")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	if body, err := io.ReadAll(r.Body); err == nil {
		t.Errorf("read %q without an error", body)
	}
}

func TestDefaultsFillNestedFields(t *testing.T) {
	type item struct {
		Offset Int64 `json:"offset"`
		Count  int32 `json:"count,omitempty" default:"7"`
	}
	w, r := httptest.NewRecorder(), httptest.NewRequest("POST", Prefix+"/e", strings.NewReader(`[{"offset":9007199254740993},{"offset":"1","count":2}]`))
	r.Header.Set("Content-Type", "application/json")
	handlerWith(func(t *Table) {
		Handle(t, Route{ID: "e", Method: "POST", Path: "/e"}, func(_ context.Context, in *struct{ Body []item }) ([]item, error) { return in.Body, nil })
	}).ServeHTTP(w, r)
	if want := `[{"offset":"9007199254740993","count":7},{"offset":"1","count":2}]` + "\n"; w.Body.String() != want {
		t.Errorf("%s", w.Body)
	}
}
