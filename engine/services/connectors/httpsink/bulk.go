package httpsink

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"cairn/engine/services/connect/dispatch"
	"cairn/engine/services/connect/peer"
	"cairn/engine/services/connect/task"
)

// The HTTP server responded with a 2xx status, but the body reports errors without naming the
// records. The node's log has the beginning of the response. Grade: bad.
const codeErrorsInResponse task.Code = "http-errors-in-response"

// reportsErrors reports whether a body is a JSON object with one of the fields in which common APIs
// report failures. The body may be truncated.
func reportsErrors(body string) bool {
	if !strings.HasPrefix(strings.TrimSpace(body), "{") {
		return false
	}
	failures := gjson.GetMany(body, "errors", "error", "failed", "insertErrors", "partialSuccess.rejected*")
	return slices.ContainsFunc(failures, isSet) ||
		gjson.Get(body, "ok").Type == gjson.False || gjson.Get(body, "success").Type == gjson.False
}

func isSet(v gjson.Result) bool {
	switch v.Type {
	case gjson.JSON:
		return strings.Trim(v.Raw, "[]{} \t\r\n") != ""
	case gjson.String:
		return !slices.Contains([]string{"", "0", "false", "none", "null", "ok", "success"}, strings.ToLower(v.Str))
	default:
		return v.Bool()
	}
}

// bulkItems returns the result of each record from a response in the format of Elasticsearch's bulk
// API, or nil unless there is exactly one for each.
func bulkItems(body string, records int) []reply {
	var items []reply
	gjson.Get(body, "items").ForEach(func(_, item gjson.Result) bool {
		items = append(items, reply{status: int(item.Get("*.status").Int()), body: item.Raw})
		return len(items) <= records
	})
	if len(items) != records || slices.ContainsFunc(items, func(r reply) bool { return r.status < http.StatusOK }) {
		return nil
	}
	return items
}

// classifyErrors returns the result of a request whose 2xx response reports errors.
func (s *sender) classifyErrors(items []dispatch.Item, response reply) (result dispatch.Result) {
	stored := make([]bool, len(items))
	for i, item := range bulkItems(response.body, len(items)) {
		if stored[i] = item.status/100 == 2; !stored[i] && result.Err == nil {
			result = s.resultOf(item)
			if item.status == http.StatusBadRequest || item.status == http.StatusConflict {
				result.Signal = peer.Invalid // the server works, and names the record
			}
			result.Stored, result.MaybeStored = stored, false
		}
	}
	if result.Err != nil {
		return result
	}
	if !s.loggedErrors {
		s.loggedErrors = true
		s.env.Log.Warn("the server accepts a request, but reports errors", "response", s.excerpt(response))
	}
	b, first, last := items[0].Batch, items[0].Record.Offset, items[len(items)-1].Record.Offset
	s.env.Incident(task.Incident{Code: codeErrorsInResponse, Effect: task.Gap, Records: int64(len(items)), Text: fmt.Sprintf(
		"%s responded with status %d but reported errors, for offsets %d to %d of %s-%d; see the node's log",
		s.peer.Name, response.status, first, last, b.Topic, b.Partition)})
	return result
}
