package auth

import (
	"crypto/hmac"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"slices"
	"strconv"
	"strings"
)

// exchange is the server side of one SCRAM login (RFC 5802, sections 3, 5 and 7), without channel
// binding. The client sends two messages.
//
// cairn does not use a library such as github.com/xdg-go/scram, because a strict implementation of
// the RFC would reject older librdkafka clients. Before confluentinc/librdkafka#4895 (November
// 2024), librdkafka repeated the client nonce in its final message. Kafka accepts that because it
// compares only the end of the nonce (ScramSaslServer.java). This code does the same.
type exchange struct {
	header     string // GS2 header of the client's first message: flag and authorization id
	clientBare string // the client's first message without the header
	first      string // the server's first message
	nonce      string // client nonce followed by server nonce
	token      bool   // the user name is the id of a delegation token (ScramExtensions.TOKEN_AUTH_CONFIG)
	credential Credential
}

var errScram = errors.New("malformed SCRAM message")

// unescape decodes a SCRAM user name (RFC 5802, section 5.1).
var unescape = strings.NewReplacer("=2C", ",", "=3D", "=")

// parseFirst parses the client's first message: flag,[a=authzid],n=name,r=nonce[,extensions].
func (x *exchange) parseFirst(message string) (name, as, nonce string, err error) {
	flag, rest, _ := strings.Cut(message, ",")
	as, bare, _ := strings.Cut(rest, ",")
	f := strings.Split(bare, ",")
	if flag != "n" && flag != "y" || len(f) < 2 {
		return "", "", "", errScram
	}
	x.header, x.clientBare = flag+","+as+",", bare
	name, named := strings.CutPrefix(f[0], "n=")
	nonce, fresh := strings.CutPrefix(f[1], "r=")
	as, acts := strings.CutPrefix(as, "a=")
	if !named || !fresh || name == "" || nonce == "" || !acts && as != "" {
		return "", "", "", errScram
	}
	x.token = slices.Contains(f[2:], "tokenauth=true")
	return unescape.Replace(name), unescape.Replace(as), nonce, nil
}

// challenge returns the server's response to the client's first message.
func (x *exchange) challenge(clientNonce string, c Credential) string {
	x.nonce, x.credential = clientNonce+rand.Text(), c
	x.first = "r=" + x.nonce + ",s=" + base64.StdEncoding.EncodeToString(c.Salt) + ",i=" + strconv.Itoa(c.Iterations)
	return x.first
}

// prove verifies the client's final message, c=header,r=nonce[,extensions],p=proof, and returns the
// server's signature. ok is false if the proof does not match the password.
func (x *exchange) prove(mechanism, message string) (response string, ok bool, err error) {
	at := strings.LastIndex(message, ",p=")
	if at < 0 {
		return "", false, errScram
	}
	proof, err := base64.StdEncoding.DecodeString(message[at+3:])
	f := strings.Split(message[:at], ",")
	if err != nil || len(f) < 2 || f[0] != "c="+base64.StdEncoding.EncodeToString([]byte(x.header)) ||
		!strings.HasPrefix(f[1], "r=") || !strings.HasSuffix(f[1], x.nonce) {
		return "", false, errScram
	}
	h, authMessage := hashOf(mechanism), x.clientBare+","+x.first+","+message[:at]
	signature := mac(h, x.credential.StoredKey, authMessage)
	if len(proof) != len(signature) {
		return "", false, errScram
	}
	for i := range proof {
		proof[i] ^= signature[i] // yields ClientKey if the proof is valid
	}
	stored := h()
	stored.Write(proof)
	if !hmac.Equal(stored.Sum(nil), x.credential.StoredKey) {
		return "", false, nil
	}
	return "v=" + base64.StdEncoding.EncodeToString(mac(h, x.credential.ServerKey, authMessage)), true, nil
}
