package order

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"cairn/engine/api"
)

var sampleBody = &Body{Site: &api.SiteRequest{Tables: []api.SiteTable{{Kind: "user", Name: "till", Values: map[string]string{"password": "horse-staple"}}}}}

func sample(t testing.TB) (s *Signer, r *Receiver, recipient string, sealed []byte) {
	secret, public, _ := NewKey()
	identity, recipient, _ := NewIdentity()
	s, _ = NewSigner(secret)
	sealed, err := s.Seal(Header{Site: "a", ClusterID: "c", Kind: Apply, Serial: 7}, sampleBody, recipient)
	if err != nil {
		t.Fatal(err)
	}
	return s, &Receiver{Site: "a", ClusterID: "c", Keys: []string{public, public}, Identity: identity}, recipient, sealed
}

// checkGenuine fails if a record passes for anything but the sample.
func checkGenuine(t *testing.T, r *Receiver, record []byte) (accepted bool) {
	h, err := r.Verify(Apply, record)
	if err != nil {
		return false
	}
	if body, err := r.Open(record); err != nil || h.Serial != 7 || h.ID != "" || !reflect.DeepEqual(body, sampleBody) {
		t.Fatalf("%q is accepted as %+v, %+v, %v", record, h, body, err)
	}
	return true
}

func TestOnlyTheGenuineOrderOpens(t *testing.T) {
	_, r, _, sealed := sample(t)
	if !checkGenuine(t, r, sealed) || bytes.Contains(sealed, []byte("horse")) {
		t.Fatalf("the order is %q", sealed)
	}
	for i := range sealed {
		flipped := bytes.Clone(sealed)
		flipped[i] ^= 1 << (i % 8)
		checkGenuine(t, r, flipped)
		checkGenuine(t, r, sealed[:i])
	}
	_, unauthenticated, _, _ := sample(t)
	for want, other := range map[error]*Receiver{
		ErrKey: unauthenticated, ErrOtherSite: {Site: "b", ClusterID: "c", Keys: r.Keys}, ErrOtherCluster: {Site: "a", ClusterID: "d", Keys: r.Keys},
	} {
		if _, err := other.Verify(Apply, sealed); err != want {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	if _, err := r.Verify(Update, sealed); err != ErrAltered {
		t.Errorf("as another kind: %v", err)
	}
	if _, err := unauthenticated.Open(sealed); err == nil {
		t.Error("another site can read the order")
	}
}

func TestLimitsAndLaterReleases(t *testing.T) {
	s, r, recipient, _ := sample(t)
	if _, err := s.Seal(Header{}, &Body{ReplyTo: strings.Repeat("x", BytesMax)}, recipient); !errors.Is(err, ErrTooLarge) {
		t.Errorf("a large order: %v", err)
	}
	later, _ := Encrypt([]byte(`{"update":{"files":[],"only_on":"Sunday"}}`), recipient)
	if _, err := r.Open(append([]byte{0}, later...)); err == nil {
		t.Error("an unknown condition is ignored")
	}
}

func TestIDIgnoresOnlyThePlaceOfBlobs(t *testing.T) {
	s, _, _, _ := sample(t)
	id := func(cluster string, b Blob) string { return s.ID(cluster, Body{Blobs: []Blob{b}}) }
	if first := id("c", Blob{}); first != id("c", Blob{Offset: 9}) || first == id("d", Blob{}) || first == id("c", Blob{SHA256: "1"}) {
		t.Error("a rerun would repeat an order, or skip a new one")
	}
}

func TestRepliesSurviveRepeatsAndOtherNodes(t *testing.T) {
	identity, recipient, _ := NewIdentity()
	_, wrong, _ := NewIdentity()
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		archive, queues := bytes.Repeat([]byte("\nx"), random.IntN(3*partBytes)), make([][]Part, 4)
		for node, to := range []string{recipient, recipient, wrong, recipient} {
			queues[node], _ = (&Reply{Node: int32(node), Archive: archive}).Parts(5+int64(node/3), to)
		}
		a, got := Assembler{Serial: 5, Identity: identity}, map[int32]bool{}
		for range 400 {
			if q := &queues[random.IntN(4)]; len(*q) > 0 {
				if r := a.Add((*q)[0]); r != nil {
					got[r.Node] = bytes.Equal(r.Archive, archive)
				}
				*q = (*q)[random.IntN(2):]
			}
		}
		if !reflect.DeepEqual(got, map[int32]bool{0: true, 1: true}) {
			t.Fatalf("seed %d: %v", seed, got)
		}
	}
	parts, _ := (&Reply{Archive: make([]byte, ReplyBytesMax)}).Parts(5, recipient)
	if r := (&Assembler{Serial: 5, Identity: identity}).Add(parts[0]); r == nil || !strings.Contains(r.Error, "limit") {
		t.Errorf("a reply that is too large: %+v", r)
	}
}

// Each fuzzing process has its own keys, so the input replaces a range of a genuine order.
func FuzzVerify(f *testing.F) {
	_, r, _, sealed := sample(f)
	f.Add(uint16(0), uint16(0), []byte{})
	f.Add(uint16(0), uint16(len(sealed)), sealed)
	f.Add(uint16(len(firstLine)), uint16(0), []byte(`{"site":"a","cluster_id":"c","kind":"apply","serial":8}`+"\n"))
	f.Add(uint16(bytes.IndexByte(sealed, 0)), uint16(0), []byte("— other AAAAAAAA\n"))
	f.Fuzz(func(t *testing.T, at, length uint16, text []byte) {
		from := min(int(at), len(sealed))
		checkGenuine(t, r, bytes.Join([][]byte{sealed[:from], sealed[min(from+int(length), len(sealed)):]}, text))
	})
}

func FuzzAssembler(f *testing.F) {
	identity, _, _ := NewIdentity()
	f.Add([]byte("5 name 0 1"), []byte("age-encryption.org/v1\n"))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		if r := (&Assembler{Serial: 5, Identity: identity}).Add(Part{key, value}); r != nil {
			t.Fatalf("forged %+v", r)
		}
	})
}

func TestFormatAndSizeAreCheckedBeforeTheSignature(t *testing.T) {
	padded := func(text string, size int) string { return text + strings.Repeat("x", size-len(text)) }
	const unsigned = firstLine + "{}\n"
	for record, want := range map[string]error{
		"{}\n":                              ErrFormat,
		firstLine + "{\n":                   ErrFormat,
		padded(unsigned, noteBytesMax):      ErrAltered,
		padded(unsigned, noteBytesMax+1):    ErrFormat,
		padded(unsigned+"\x00", BytesMax):   ErrAltered,
		padded(unsigned+"\x00", BytesMax+1): ErrTooLarge,
	} {
		if _, err := new(Receiver).Verify(Apply, []byte(record)); err != want {
			t.Errorf("%.30q of %d bytes: got %v, want %v", record, len(record), err, want)
		}
	}
}

func TestOnlyARejectedOrderOfThePastIsOutdated(t *testing.T) {
	for cause, want := range map[error]bool{ErrReplayed: true, ErrOtherCluster: true, ErrKey: false, ErrOtherSite: false} {
		if Outdated(api.FleetOrder{State: Rejected, Cause: cause.Error()}) != want || Outdated(api.FleetOrder{State: Refused, Cause: cause.Error()}) {
			t.Errorf("%v: want %t", cause, want)
		}
	}
}

func TestBodyCancelsTheKindsForWhichItHasNothing(t *testing.T) {
	for want, body := range map[string]Body{
		"":                                     {},
		"apply link":                           {Site: sampleBody.Site},
		"update":                               {Update: &api.ClusterUpdateRequest{}},
		"rotate":                               {Link: map[string]string{"a": "b"}},
		"diagnose acknowledge":                 {ReplyTo: "owner"},
		"apply diff diagnose link acknowledge": {Site: sampleBody.Site, ReplyTo: "owner"},
	} {
		if got := strings.Join(slices.DeleteFunc(Kinds(), body.Cancels), " "); got != want {
			t.Errorf("%+v has work for %q, want %q", body, got, want)
		}
	}
}
