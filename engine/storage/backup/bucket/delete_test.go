package bucket

import (
	"encoding/xml"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"cairn/engine/storage/backup/objects"
)

func TestDeleteAll(t *testing.T) {
	var names []string
	for i := range 1001 {
		names = append(names, fmt.Sprint("packs/", i))
	}
	for _, c := range []struct {
		entry    string // of the response, for each key
		requests int
		fails    bool
	}{
		{"<Deleted><Key>%s</Key></Deleted>", 2, false},
		{"<Error><Key>%s</Key><Code>AccessDenied</Code></Error>", 1, true},
		{"<Other>%s</Other>", 1, true},
	} {
		var keys []string
		requests := 0
		remote := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var body struct{ Object []struct{ Key string } }
			xml.NewDecoder(r.Body).Decode(&body)
			requests++
			fmt.Fprint(w, "<DeleteResult>")
			for _, o := range body.Object {
				keys = append(keys, o.Key)
				fmt.Fprintf(w, c.entry, o.Key)
			}
			fmt.Fprint(w, "</DeleteResult>")
		}))
		b, err := Open(objects.BucketConfig{URL: remote.URL + "/backups/shop7", AccessKey: "a", SecretKey: "b", Timeout: time.Minute})
		if err == nil {
			err = b.(*Bucket).DeleteAll(t.Context(), names)
		}
		remote.Close()
		if (err != nil) != c.fails || requests != c.requests || (!c.fails && keys[1000] != "shop7/packs/1000") {
			t.Errorf("%s: got %v after %d requests", c.entry, err, requests)
		}
	}
}
