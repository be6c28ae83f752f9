package target

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strconv"

	"cairn/engine/servicekit/outbound"
	"cairn/engine/services/notify/outbox"
)

// OutcomeOf classifies the result of Client.Send.
func OutcomeOf(err error) outbox.Outcome {
	e, responded := errors.AsType[*outbound.StatusError](err)
	switch {
	case err == nil:
		return outbox.Accepted
	case !responded:
		return outbox.Failed
	case e.Status == http.StatusTooManyRequests || e.RetryAfter > 0:
		return outbox.Throttled
	}
	switch e.Status {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity,
		http.StatusForbidden, http.StatusNotAcceptable: // the last two are how firewalls refuse a text
		return outbox.Refused
	}
	return outbox.Failed
}

// checkBody returns the error that a response with a 2xx status states in its body. The error
// quotes only known phrases, because a body may contain the URL.
func checkBody(body []byte, ping bool) error {
	body = bytes.ToLower(bytes.TrimSpace(body))
	var flags struct {
		OK      *bool `json:"ok"`
		Success *bool `json:"success"`
	}
	err := json.Unmarshal(body, &flags)
	if succeeded := cmp.Or(flags.OK, flags.Success); err == nil && succeeded != nil {
		if !*succeeded {
			return errors.New("the server responded with a successful status, but its JSON reports a failure; check the URL")
		}
		return nil
	}
	// The older connectors of Teams respond with 200 and the real status.
	teams := regexp.MustCompile(`^(?:webhook message delivery failed with error: )?microsoft teams endpoint returned http error (\d{3})`)
	if match := teams.FindSubmatch(body); match != nil {
		status, _ := strconv.Atoi(string(match[1])) // it has three digits
		return &outbound.StatusError{Status: status}
	}
	// Healthchecks responds with "OK (not found)". The response to a message may repeat that
	// message, and a web page may have any words.
	const remarkBytesMax = 100
	if len(body) > remarkBytesMax || (!ping && !bytes.HasPrefix(body, []byte("ok ("))) {
		return nil
	}
	if bytes.Contains(body, []byte("rate limited")) {
		return errors.New(`the server responded with a successful status, but has ignored the request as "rate limited"; for pings, raise ping.interval`)
	}
	if phrase := regexp.MustCompile(`not found|does not exist|no such|unknown|invalid`).Find(body); phrase != nil {
		return fmt.Errorf("the server responded with a successful status, but with the words %q; check the URL, and that its check still exists", phrase)
	}
	return nil
}
