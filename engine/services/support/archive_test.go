package support

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

func TestMask(t *testing.T) {
	for text, want := range map[string]string{
		`"url": "https://u:SECRET@db.lan:8086/write?a=1\u0026t=SECRET",`: `"url": "https://[hidden]@db.lan:8086/[hidden]",`,
		`error="Post \"HTTP://h?SECRET\": refused"`:                      `error="Post \"HTTP://h?[hidden]\": refused"`,
		"msg=x connector=a topic=t reason=\"SECRET\"\nmsg=y reason=kept": "msg=x connector=a topic=t reason=[hidden]\nmsg=y reason=kept",
		"listeners=SSL://:9093,PLAINTEXT://:9092":                        "listeners=SSL://:9093,PLAINTEXT://:9092",
	} {
		if got := string(mask([]byte(text))); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestALargeFileDisplacesNoOther(t *testing.T) {
	noise := make([]byte, fileBytesMax)
	rand.NewChaCha8([32]byte{}).Read(noise)
	var metrics sampler
	for i := range 10 * seriesMax {
		fmt.Fprint(&metrics, "lag{p=", i)
		fmt.Fprintln(&metrics, "} 0")
	}
	fmt.Fprintln(&metrics, "ready 1")
	archive, err := pack([]file{{"log", fmt.Append(noise, "the last line"), nil}, {"metrics", metrics.kept, nil}, {"dead", nil, errors.New("unreachable")}}, 1, time.Unix(1e9, 0), 100<<10)
	if err != nil || len(archive) > 100<<10 {
		t.Fatal(len(archive), err)
	}
	r, _ := gzip.NewReader(bytes.NewReader(archive))
	text, _ := io.ReadAll(r)
	for _, want := range []string{"is omitted]", "the last line", "lag{p=199} 0\n# further series of lag are omitted\nready 1", "dead is missing: unreachable"} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the archive lacks %q", want)
		}
	}
}
