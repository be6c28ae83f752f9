package httpsink

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"cairn/engine/internal/services/connect/peer"
)

// retryAfterMax limits the delay that a server can ask for.
const retryAfterMax = time.Hour

// reply is the server's response.
type reply struct {
	status     int
	retryAfter time.Duration
	body       string
}

func (r *reply) asError() error {
	advice := ""
	switch {
	case r.status/100 == 3:
		advice = "; redirects are not followed, so set url to the final address"
	case r.status == http.StatusUnauthorized || r.status == http.StatusForbidden:
		advice = "; check the credentials"
	case peer.SignalOfStatus(r.status) == peer.Rejected:
		advice = "; if it rejects every record, check format, content.type and " + statusesSetting
	case r.status == http.StatusNotFound:
		advice = "; check the URL's path"
	}
	return fmt.Errorf("the server responded with status %d (%s)%s", r.status, http.StatusText(r.status), advice)
}

// retryAfter reads the Retry-After header (RFC 9110, section 10.2.3). It compares a date with the
// response's own Date if there is one, because this machine's clock may be wrong.
func retryAfter(h http.Header, now time.Time) time.Duration {
	text := strings.TrimSpace(h.Get("Retry-After"))
	if text != "" && strings.Trim(text, "0123456789") == "" {
		seconds, _ := strconv.ParseInt(text, 10, 32) // it saturates
		return min(time.Duration(seconds)*time.Second, retryAfterMax)
	}
	at, err := http.ParseTime(text)
	if err != nil {
		return 0
	}
	if date, err := http.ParseTime(h.Get("Date")); err == nil {
		now = date
	}
	return min(max(at.Sub(now), 0), retryAfterMax)
}
