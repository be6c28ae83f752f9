package route

import "bufio"

// LargeBody is a response body that encodes itself in pieces, so that its encoding is never in memory
// as a whole. WriteJSON must write the equivalent of Line.
type LargeBody interface {
	WriteJSON(*bufio.Writer)
}

// writeLarge ignores write errors, which only mean that the client has disconnected.
func (r *response) writeLarge(status int, contentType string, body LargeBody) {
	r.w.Header().Set("Content-Type", contentType)
	r.writeEmpty(status)
	w := bufio.NewWriterSize(&Download{r}, writeBytesMax/2)
	body.WriteJSON(w)
	_ = w.Flush()
}
