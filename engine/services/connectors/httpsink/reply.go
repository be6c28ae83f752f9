package httpsink

import (
	"fmt"
	"net/http"
	"time"

	"cairn/engine/services/connect/peer"
)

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
