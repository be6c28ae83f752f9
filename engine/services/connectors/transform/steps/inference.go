package steps

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/url"
	"strings"
	"time"

	"github.com/tidwall/gjson"

	"cairn/engine/base/limits"
)

// requestBytesMax is the size at which a request takes no further record.
const requestBytesMax = 512 << 10

// Call is a request of the Open Inference Protocol, to be posted as JSON.
type Call struct {
	URL     string
	Timeout time.Duration
	Body    []byte
	// Probe is a request with one made-up row of the same shape. It tests whether the model works.
	Probe []byte
}

// Rejection is the error with which an inference server refuses the records of a request.
type Rejection struct{ Reason string }

func (r *Rejection) Error() string { return r.Reason }

// inferenceConfig adds the outputs of a model on another server to each record. A request has one input
// tensor, with a row for each record.
type inferenceConfig struct {
	url, input, datatype string
	outputs              []string
	features
	batch   int
	timeout time.Duration
}

func parseInference(s *settings) *inferenceConfig {
	s.require("url")
	c := &inferenceConfig{
		url: s.text("url", ""), features: parseFeatures(s), input: s.text("input", "input-0"),
		datatype: s.choice("datatype", "FP32", "FP64", "INT32", "INT64", "BYTES"), outputs: s.list("outputs", 32),
		batch:   s.integer("batch", 64, 1, limits.InferenceRowsMax),
		timeout: time.Duration(s.duration("timeout", 10_000, 1)) * time.Millisecond,
	}
	switch u, err := url.Parse(c.url); {
	case err == nil && u.User != nil:
		s.fail("url", "must not contain a user or a password")
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || !strings.HasSuffix(u.Path, "/infer"):
		s.fail("url", "must be an address such as http://HOST:8080/v2/models/NAME/infer")
	case c.timeout > 30*time.Second:
		s.fail("timeout", "must be at most 30s")
	case c.datatype == "BYTES" && c.vector != nil:
		s.fail("vector", "cannot be sent as BYTES: list the strings in fields")
	}
	return c
}

func (c *inferenceConfig) start() (stage, stateful) { return c, nil }

// request is a record's part of a request.
type request struct {
	*item
	data   []byte // the row's elements, separated by commas
	width  int
	failed bool
}

func (c *inferenceConfig) process(r *run, in, out []item) ([]item, error) {
	all := make([]request, len(in))
	var batch []*request
	size := 0
	for i := range in {
		q := &all[i]
		if q.item = &in[i]; !q.live() || q.Value == nil {
			continue
		}
		if err := c.prepare(q); err != nil {
			q.failed = true
			r.fail(q.item, err)
			continue
		}
		if len(batch) > 0 && (len(batch) == c.batch || q.width != batch[0].width || size+len(q.data) > requestBytesMax) {
			if err := c.send(r, batch); err != nil {
				return nil, err
			}
			batch, size = batch[:0], 0
		}
		batch, size = append(batch, q), size+len(q.data)
	}
	if len(batch) > 0 {
		if err := c.send(r, batch); err != nil {
			return nil, err
		}
	}
	for _, q := range all {
		if !q.failed {
			out = append(out, *q.item)
		}
	}
	return out, nil
}

func (c *inferenceConfig) prepare(q *request) error {
	d, err := q.object()
	if err != nil {
		return err
	}
	if c.datatype == "BYTES" {
		for _, f := range c.fields {
			found := f.in(d)
			if found.Type != gjson.String {
				return f.errNot("a string", found)
			}
			q.data, q.width = append(append(q.data, ','), encode(found.Str)...), q.width+1
		}
		return nil
	}
	row, err := c.row(nil, d)
	for _, v := range row {
		if strings.HasPrefix(c.datatype, "INT") && (v != math.Trunc(v) || math.Abs(v) >= 1<<53) {
			return fmt.Errorf("%v is not an integer below 2^53, as the datatype %s requires", v, c.datatype)
		}
		q.data, q.width = appendNumber(append(q.data, ','), v), q.width+1
	}
	return err
}

// send scores a batch. If the server rejects it, each record is sent alone to find the bad ones.
func (c *inferenceConfig) send(r *run, batch []*request) error {
	if r.env.Infer == nil {
		return errors.New("no inference server can be reached from here")
	}
	response, err := r.env.Infer(r.ctx, Call{c.url, c.timeout, c.body(batch), c.probe(batch[0].width)})
	var outputs [][]byte
	if err == nil {
		outputs, err = splitResponse(response, len(batch))
	}
	var rejection *Rejection
	switch {
	case err == nil:
		for i, q := range batch {
			q.setValue(q.document.with(c.into, outputs[i]))
		}
	case !errors.As(err, &rejection):
		return err
	case len(batch) == 1:
		batch[0].failed = true
		r.fail(batch[0].item, rejection)
	default:
		for i := range batch {
			if err := c.send(r, batch[i:i+1]); err != nil {
				return err
			}
		}
	}
	return nil
}

// probe returns a request with a row of ones, because zeros are more likely to make a model fail.
func (c *inferenceConfig) probe(width int) []byte {
	element := ",1"
	if c.datatype == "BYTES" {
		element = `,"1"`
	}
	return c.body([]*request{{data: bytes.Repeat([]byte(element), width), width: width}})
}

func (c *inferenceConfig) body(batch []*request) []byte {
	body := fmt.Appendf(nil, `{"inputs":[{"name":%s,"shape":[%d,%d],"datatype":"%s","data":[%s`,
		encode(c.input), len(batch), batch[0].width, c.datatype, batch[0].data[1:])
	for _, q := range batch[1:] {
		body = append(body, q.data...)
	}
	body = append(body, "]}]"...)
	if len(c.outputs) > 0 {
		var outputs []any
		for _, name := range c.outputs {
			outputs = append(outputs, map[string]any{"name": name})
		}
		body = append(append(body, `,"outputs":`...), encode(outputs)...)
	}
	return append(body, '}')
}

// splitResponse returns an object for each row, with its part of every output: one value, or an array.
func splitResponse(body []byte, rows int) ([][]byte, error) {
	var response struct {
		Outputs []struct {
			Name  string  `json:"name"`
			Shape []int64 `json:"shape"`
			Data  any     `json:"data"`
		} `json:"outputs"`
	}
	decoder := json.NewDecoder(strings.NewReader(strictJSON(string(body))))
	decoder.UseNumber()
	if err := decoder.Decode(&response); err != nil || len(response.Outputs) == 0 {
		return nil, fmt.Errorf("the server's response is not one of the Open Inference Protocol: %.100q", body)
	}
	objects := make([]map[string]any, rows)
	for i := range objects {
		objects[i] = map[string]any{}
	}
	for _, output := range response.Outputs {
		data := flatten(nil, output.Data)
		if len(output.Name) > 256 || rows > 1 && (len(output.Shape) == 0 || output.Shape[0] != int64(rows) || len(data) == 0 || len(data)%rows != 0) {
			return nil, &Rejection{fmt.Sprintf("output %.80q has too long a name, or not one row for each record", output.Name)}
		}
		width := len(data) / rows
		for i, object := range objects {
			if object[output.Name] = data[i*width:][:width]; width == 1 {
				object[output.Name] = data[i]
			}
		}
	}
	results := make([][]byte, rows)
	for i, object := range objects {
		results[i] = encode(object)
	}
	return results, nil
}

// flatten appends a tensor's elements, which the protocol allows to be nested.
func flatten(flat []any, data any) []any {
	list, nested := data.([]any)
	if !nested {
		return append(flat, data)
	}
	for _, element := range list {
		flat = flatten(flat, element)
	}
	return flat
}
