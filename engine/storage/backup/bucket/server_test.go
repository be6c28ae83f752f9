package bucket

import (
	"bytes"
	"cmp"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"

	"cairn/engine/storage/backup/objects"
)

// server is an http.RoundTripper with one bucket, in which a test can interfere.
type server struct {
	t       *testing.T
	root    string // the path of the bucket
	objects map[string][]byte
	header  http.Header
	// store returns what is stored for an upload, or nil.
	store func([]byte) []byte
	// refuse returns the status and the code of an error, or 0.
	refuse func(r *http.Request) (int, string)
	// cut wraps the body of a response.
	cut                func(r *http.Request, body io.Reader) io.Reader
	down, ignoresRange bool
	hosts              map[string]bool
	served             int // bytes of objects
}

func (s *server) open(url string, cfg objects.BucketConfig) *Bucket {
	cfg.URL, cfg.AccessKey, cfg.SecretKey, cfg.Transport, cfg.Timeout = url, "key", "secret", s, time.Hour
	b, err := Open(cfg)
	if err != nil {
		s.t.Fatal(err)
	}
	return b.(*Bucket)
}

func inServer(t *testing.T, root string, test func(*testing.T, *server)) {
	synctest.Test(t, func(t *testing.T) {
		test(t, &server{t: t, root: root, objects: map[string][]byte{}, hosts: map[string]bool{}})
	})
}

func (s *server) RoundTrip(r *http.Request) (*http.Response, error) {
	if s.down {
		return nil, syscall.ECONNREFUSED
	}
	signature := r.Header.Get("Authorization")
	region := strings.Split(signature, "/")[2]
	if signer.SignV4(*r.Clone(r.Context()), "key", "secret", "", region).Header.Get("Authorization") != signature {
		s.t.Errorf("the signature of %s is wrong", r.URL)
	}
	s.hosts[r.URL.Host+" "+region] = true
	w := httptest.NewRecorder()
	for name, values := range s.header {
		w.Header()[name] = values
	}
	if status, code := s.serve(w, r); status != 0 {
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
	}
	response := w.Result()
	if s.cut != nil {
		response.Body = io.NopCloser(s.cut(r, response.Body))
	}
	return response, nil
}

func (s *server) serve(w *httptest.ResponseRecorder, r *http.Request) (int, string) {
	if s.refuse != nil {
		if status, code := s.refuse(r); status != 0 {
			return status, code
		}
	}
	switch key, inBucket := strings.CutPrefix(r.URL.Path, s.root); {
	case !inBucket:
		fmt.Fprint(w, "<ListAllMyBucketsResult></ListAllMyBucketsResult>")
	case key == "":
		fmt.Fprint(w, "<ListBucketResult>")
		for name := range s.objects {
			if strings.HasPrefix(name, r.URL.Query().Get("prefix")) {
				fmt.Fprintf(w, "<Contents><Key>%s</Key><StorageClass>GLACIER</StorageClass></Contents>", name)
			}
		}
		fmt.Fprint(w, "</ListBucketResult>")
	case r.Method == http.MethodPut:
		data, _ := io.ReadAll(r.Body)
		if s.store != nil {
			data = s.store(data)
		}
		s.objects[key] = data
		w.Header().Set("ETag", cmp.Or(w.Header().Get("ETag"), fmt.Sprintf(`"%x"`, md5.Sum(data))))
	case r.Method == http.MethodDelete:
		delete(s.objects, key)
		w.WriteHeader(http.StatusNoContent)
	case s.objects[key] == nil:
		return 404, "NoSuchKey"
	default:
		if s.ignoresRange {
			r.Header.Del("Range")
		}
		http.ServeContent(w, r, "", time.Now(), bytes.NewReader(s.objects[key]))
		s.served += w.Body.Len()
	}
	return 0, ""
}

func randomBytes(n int) []byte {
	data := make([]byte, n)
	rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

func TestBothFormsOfURL(t *testing.T) {
	for _, c := range []struct{ url, root, key, host string }{
		{"https://s3.example.com/backups/shop7", "/backups/", "shop7/f/a", "s3.example.com us-east-1"},
		{"http://10.0.0.1:9000/backups", "/backups/", "f/a", "10.0.0.1:9000 us-east-1"},
		{"https://minio.example.com/backups/shop 7/", "/backups/", "shop 7/f/a", "minio.example.com us-east-1"},
		{"https://backups.example.com:443/shop7/ä b", "/", "shop7/ä b/f/a", "backups.example.com us-east-1"},
		{"http://10.0.0.1:9000/shop7", "/", "shop7/f/a", "10.0.0.1:9000 us-east-1"},
		{"https://backups.example.com/7", "/", "7/f/a", "backups.example.com us-east-1"},
		{"https://backups.example.com", "/", "f/a", "backups.example.com us-east-1"},
		{"https://s3-backups.s3.eu-west-1.amazonaws.com/shop7", "/", "shop7/f/a", "s3-backups.s3.eu-west-1.amazonaws.com eu-west-1"},
		{"https://s3.eu-west-1.amazonaws.com/backups/shop7", "/", "shop7/f/a", "backups.s3.dualstack.eu-west-1.amazonaws.com eu-west-1"},
	} {
		inServer(t, c.root, func(t *testing.T, s *server) {
			ctx, b := t.Context(), s.open(c.url, objects.BucketConfig{Confirm: true})
			if entries, err := b.List(ctx, ""); entries != nil || err != nil {
				t.Errorf("%s: the empty bucket has %v (%v)", c.url, entries, err)
			}
			if err := b.Put(ctx, "f/a", []byte("data")); err != nil || s.objects[c.key] == nil {
				t.Errorf("%s: stored %v (%v)", c.url, s.objects, err)
			}
			entries, listErr := b.List(ctx, "f")
			data, getErr := b.Get(ctx, "f/a", 4)
			err := errors.Join(listErr, getErr, b.Delete(ctx, "f/a"))
			if err != nil || fmt.Sprint(entries) != "[{a 0 true}]" || string(data) != "data" || len(s.objects) > 0 || len(s.hosts) != 1 || !s.hosts[c.host] {
				t.Errorf("%s: listed %v and read %q at %v (%v)", c.url, entries, data, s.hosts, err)
			}
		})
	}
}

func TestADeniedListingIsNotEmpty(t *testing.T) {
	for _, root := range []string{"/", "/backups/"} {
		inServer(t, root, func(t *testing.T, s *server) {
			s.refuse = func(r *http.Request) (int, string) { return map[string]int{root: 403}[r.URL.Path], "AccessDenied" }
			if _, err := s.open("https://example.com/backups", objects.BucketConfig{}).List(t.Context(), ""); !errors.Is(err, objects.ErrDenied) {
				t.Errorf("%s: got %v", root, err)
			}
		})
	}
}

func TestPutConfirms(t *testing.T) {
	flip := func(at int) func([]byte) []byte { return func(b []byte) []byte { b[at] ^= 1; return b } }
	for name, c := range map[string]struct {
		store      func([]byte) []byte
		honestETag bool
	}{
		"nothing": {store: func([]byte) []byte { return nil }}, "empty": {store: func([]byte) []byte { return []byte{} }},
		"shorter": {store: func(b []byte) []byte { return b[:len(b)-1] }}, "longer": {store: func(b []byte) []byte { return append(b, 0) }},
		"altered early": {store: flip(9)}, "altered late": {flip(90_000), true},
	} {
		for _, ignoresRange := range []bool{false, true} {
			inServer(t, "/backups/", func(t *testing.T, s *server) {
				b, data := s.open("https://s3.example.com/backups", objects.BucketConfig{Confirm: true}), randomBytes(100_000)
				if s.ignoresRange = ignoresRange; !c.honestETag {
					s.header = http.Header{"Etag": {fmt.Sprintf(`"%x"`, md5.Sum(data))}}
				}
				intact := b.Put(t.Context(), "a", data)
				s.store = c.store
				if err := b.Put(t.Context(), "b", data); intact != nil || !errors.Is(err, objects.ErrNotStored) {
					t.Errorf("%s: got %v, and before that %v", name, err, intact)
				}
			})
		}
	}
}

func TestConfirmationIsCheapWithOpaqueETags(t *testing.T) {
	inServer(t, "/backups/", func(t *testing.T, s *server) {
		s.header = http.Header{"Etag": {strings.Repeat("0", 32)}}
		b, data := s.open("https://s3.example.com/backups", objects.BucketConfig{Confirm: true}), randomBytes(100_000)
		if err := errors.Join(b.Put(t.Context(), "a", data), b.Put(t.Context(), "b", data)); err != nil || s.served != len(data)+2*sampleBytes {
			t.Errorf("read back %d bytes (%v)", s.served, err)
		}
	})
}

func TestConfirmationWithFewPermissions(t *testing.T) {
	inServer(t, "/backups/", func(t *testing.T, s *server) {
		ctx, b, readable := t.Context(), s.open("https://s3.example.com/backups", objects.BucketConfig{Confirm: true}), ""
		s.refuse = func(r *http.Request) (int, string) {
			if r.Method == http.MethodGet && r.URL.Path != readable {
				return 403, "AccessDenied"
			}
			return 0, ""
		}
		writeOnly := b.Put(ctx, "a", []byte("data"))
		readable = "/backups/b"
		if err := errors.Join(writeOnly, b.Put(ctx, "b", []byte("data"))); err != nil {
			t.Error(err)
		}
		if err := b.Put(ctx, "c", []byte("data")); !errors.Is(err, objects.ErrNotStored) {
			t.Errorf("an object that alone cannot be read gives %v", err)
		}
	})
}

func TestOutages(t *testing.T) {
	for name, c := range map[string]struct {
		reached  bool
		status   int // 0 refuses connections
		lasts    time.Duration
		want     string
		min, max time.Duration
	}{
		"unavailable": {false, 503, 15 * time.Minute, "<nil>", 15 * time.Minute, 16 * time.Minute},
		"link down":   {true, 0, 15 * time.Minute, "<nil>", 15 * time.Minute, 16 * time.Minute},
		"for good":    {true, 503, time.Hour, "has been failing for 20m", 20 * time.Minute, 21 * time.Minute},
		"wrong port":  {false, 0, time.Hour, "refused", 0, 5 * time.Second},
		"wrong key":   {true, 403, time.Hour, "status 403", 0, time.Second},
	} {
		for _, listing := range []bool{false, true} {
			inServer(t, "/", func(t *testing.T, s *server) {
				var notices time.Duration
				b := s.open("https://example.com/shop7", objects.BucketConfig{OutageMax: 20 * time.Minute, Waiting: func(error, time.Duration) { notices++ }})
				if s.objects["shop7/a"] = []byte("data"); c.reached {
					b.Probe(t.Context(), "a")
				}
				began := time.Now()
				b.cfg.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
					s.down, s.refuse = false, nil
					if time.Since(began) < c.lasts {
						s.down, s.refuse = c.status == 0, func(*http.Request) (int, string) { return c.status, "Other" }
					}
					return s.RoundTrip(r)
				})
				var err error
				if listing {
					_, err = b.List(t.Context(), "")
				} else {
					_, err = b.Get(t.Context(), "a", 4)
				}
				if took := time.Since(began); !strings.Contains(fmt.Sprint(err), c.want) || took < c.min || took > c.max || notices < c.min/time.Minute || notices > c.max/announceInterval {
					t.Errorf("%s: got %v after %v and %d notices", name, err, took, int(notices))
				}
			})
		}
	}
}

func TestAProxysNotFoundIsAnOutageUnlessTheBucketResponds(t *testing.T) {
	inServer(t, "/backups/", func(t *testing.T, s *server) {
		ctx, b := t.Context(), s.open("https://s3.example.com/backups", objects.BucketConfig{OutageMax: 20 * time.Minute})
		s.objects["a"] = []byte("data")
		var until time.Time
		b.cfg.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
			response, err := s.RoundTrip(r)
			if response.StatusCode == http.StatusNotFound || time.Now().Before(until) {
				w := httptest.NewRecorder()
				http.NotFound(w, r)
				response = w.Result()
			}
			return response, err
		})
		if err := b.Probe(ctx, "b"); !errors.Is(err, objects.ErrMissing) {
			t.Errorf("a missing object gives %v", err)
		}
		until = time.Now().Add(time.Minute)
		if data, err := b.Get(ctx, "a", 4); string(data) != "data" {
			t.Errorf("the outage gives %v", err)
		}
	})
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// hanging is a body that ends with its request.
type hanging struct{ *http.Request }

func (h hanging) Read([]byte) (int, error) {
	<-h.Context().Done()
	return 0, h.Context().Err()
}

func TestDownloadsResume(t *testing.T) {
	for seed := range uint64(20) {
		inServer(t, "/backups/", func(t *testing.T, s *server) {
			random, want := rand.New(rand.NewPCG(seed, 0)), randomBytes(200_000)
			var received bytes.Buffer
			s.objects["a"], s.ignoresRange = want, seed%4 == 0
			s.cut = func(r *http.Request, body io.Reader) io.Reader {
				if s.ignoresRange && random.IntN(3) == 0 {
					return body
				}
				end := []io.Reader{hanging{r}, iotest.ErrReader(io.ErrUnexpectedEOF)}[random.IntN(2)]
				if r.Header.Get("Range") == fmt.Sprintf("bytes=%d-", len(want)) {
					return body
				}
				return io.MultiReader(io.TeeReader(io.LimitReader(body, random.Int64N(10_000)), &received), end)
			}
			got, err := s.open("https://s3.example.com/backups", objects.BucketConfig{OutageMax: 20 * time.Minute}).Get(t.Context(), "a", int64(len(want)))
			if !bytes.Equal(got, want) || (!s.ignoresRange && received.Len() != len(want)) {
				t.Errorf("seed %d: got %d bytes after receiving %d (%v)", seed, len(got), received.Len(), err)
			}
		})
	}
}

func TestArchivedAndVersioned(t *testing.T) {
	inServer(t, "/backups/", func(t *testing.T, s *server) {
		ctx, b := t.Context(), s.open("https://s3.example.com/backups", objects.BucketConfig{})
		before := b.Versioned(ctx)
		s.header = http.Header{"X-Amz-Delete-Marker": {"true"}}
		if err := b.Delete(ctx, "a"); err != nil || before || !b.Versioned(ctx) {
			t.Errorf("versioning is not noticed just after the deletion (%v)", err)
		}
		s.refuse = func(*http.Request) (int, string) { return 403, "InvalidObjectState" }
		if _, err := b.Get(ctx, "a", 1); !errors.Is(err, objects.ErrArchived) || !errors.Is(b.Probe(ctx, "a"), objects.ErrArchived) {
			t.Errorf("an archived object gives %v", err)
		}
	})
	for class, want := range map[string]bool{"GLACIER": true, "DEEP_ARCHIVE": true, "ColdArchive": true, "GLACIER_IR": false, "STANDARD_IA": false, "": false} {
		if mayBeArchived(class) != want {
			t.Errorf("%q: want %v", class, want)
		}
	}
}

func FuzzParseURL(f *testing.F) {
	f.Add("https://backups.s3.amazonaws.com:443/../a//b")
	f.Add("http://[::1]")
	f.Fuzz(func(t *testing.T, text string) {
		if u, err := ParseURL(text); err == nil {
			if again, err := ParseURL((&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String()); err == nil && again.Path != u.Path {
				t.Errorf("%q becomes %q", u.Path, again.Path)
			}
			Open(objects.BucketConfig{URL: text, AccessKey: "a", SecretKey: "b"})
		}
	})
}
