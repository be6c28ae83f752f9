package tang

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestOnlyTheHolderRecovers(t *testing.T) {
	holder, other := must(NewKey()), must(NewKey())
	jwe := must(Bind(holder.Public, []byte("secret")))
	r, later := must(NewRecovery(holder.Public, jwe)), must(NewRecovery(holder.Public, jwe))
	if _, err := r.Finish(must(other.Respond(r.Request))); err == nil {
		t.Error("another key has recovered the secret")
	}
	response := must(holder.Respond(r.Request))
	if got, err := r.Finish(response); string(got) != "secret" {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := later.Finish(response); err == nil {
		t.Error("a recorded response has recovered the secret")
	}
}

func TestTangAgrees(t *testing.T) {
	const tangd = "/usr/libexec/tangd"
	if _, err := os.Stat(tangd); err != nil {
		t.Skip("tang is not installed")
	}
	key, dir := must(NewKey()), t.TempDir()
	jwk := fmt.Sprintf(`{"key_ops":["deriveKey"],"d":%q,%s`, base64.RawURLEncoding.EncodeToString(key.Private), key.Public[1:])
	must(0, os.WriteFile(filepath.Join(dir, "key.jwk"), []byte(jwk), 0o600))
	r := must(NewRecovery(key.Public, must(Bind(key.Public, []byte("secret")))))
	must(exec.Command(tangd+"-keygen", dir).Output()) // it does not start without a signing key
	c := exec.Command(tangd, dir)
	c.Stdin = strings.NewReader(fmt.Sprintf("POST /rec/%s HTTP/1.1\r\nContent-Length: %d\r\n\r\n%s", ID(key.Public), len(r.Request), r.Request))
	head, body, _ := bytes.Cut(must(c.Output()), []byte("\r\n\r\n"))
	if got, err := r.Finish(body); string(got) != "secret" {
		t.Errorf("got %q, %v from %s %s", got, err, head, body)
	}
}

func FuzzMessages(f *testing.F) {
	key, zero := must(NewKey()), strings.Repeat("A", 43)
	jwe := must(Bind(key.Public, []byte("secret")))
	r := must(NewRecovery(key.Public, jwe))
	offCurve := fmt.Sprintf(`{"kty":"EC","crv":"P-256","x":%q,"y":%q}`, zero, zero)
	for _, seed := range []string{key.Public, jwe, offCurve} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := key.Respond([]byte(text)); err == nil && (text == offCurve || ID(text) == "") {
			t.Error("an invalid key got a response")
		}
		if _, err := r.Finish([]byte(text)); err == nil {
			t.Error("a guess has recovered the secret")
		}
		NewRecovery(key.Public, text)
	})
}
