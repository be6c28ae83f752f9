// Package stephelp describes the types of a transform's steps, for the command line's help. The
// parser of steps takes its list of types from here, and its tests compare the settings and parse the
// examples. The package has only constants.
package stephelp

// Type describes one type of step.
type Type struct {
	Name    string `json:"name"`
	Summary string `json:"summary"`
	// Example is a steps file in TOML.
	Example  string    `json:"example"`
	Settings []Setting `json:"settings"`
}

// Setting describes one setting of a step.
type Setting struct {
	Name    string `json:"name"`
	Meaning string `json:"meaning"`
}

var (
	timeUnit   = Setting{"time_unit", "unit of a numeric time: s, ms, us, ns, or auto to infer it"}
	timeFormat = Setting{"time_format", `format of the time, as in cairn produce: dmy, mdy, ymd, excel or "%d.%m.%Y %H:%M"`}
	groupKey   = Setting{"key", "field to group by (default: the record's key)"}
	maxKeys    = Setting{"max_keys", "keys with state in each partition (default 10000)"}
	features   = Setting{"fields", "fields that are the model's features, in their order"}
	vector     = Setting{"vector", "field with an array of the features, instead of fields"}
	prediction = Setting{"into", "field to add (default prediction)"}
	part       = Setting{"part", "value (default) or key"}
)

// Types returns all types of steps.
func Types() []Type {
	return []Type{jq(), window(), anomaly(), model(), inference(), decode(), encode(), sparkplug()}
}

func jq() Type {
	return Type{"jq", "Filter, change, split or route JSON values", `[[step]]
type = "jq"
expr = 'select(.ok) | {sensor, celsius: ((.fahrenheit - 32) / 1.8)}'
`, []Setting{
		{"expr", "expression; each result becomes a record; it can read $key, $headers and $time"},
		{"key_filter", "use only this key, or the keys that match an MQTT filter such as tele/+/SENSOR"},
		{"key", "expression on each result, for its key"},
		{"time", "expression on each result, for its timestamp; a number is milliseconds by default"},
		timeUnit, timeFormat,
		{"time_zone", "zone of a time without an offset, such as Europe/Vienna (default UTC)"},
		{"headers", "expression on each result, for an object of headers"},
		{"topic", "expression that routes a result to one of topics, or gives null to continue"},
		{"topics", "list of the topics that topic can give"},
		{"input", "json (default), or text to read each value as a string"},
		{"output", "json (default), or text to write strings without quotes"},
	}}
}

func window() Type {
	return Type{"window", "Aggregate each key by hour, shift or day: count, min, max, sum, mean, first, last", `[[step]]
type = "window"
size = "8h"
fields = ["temperature"]
time_zone = "Europe/Vienna"
day_start = "06:00"
`, []Setting{
		{"size", "length of a window, such as 5m, 1h, 1d, 1w or 1mo (required)"},
		{"fields", "list of the numeric fields to aggregate"},
		groupKey,
		{"time", "field with the time (default: the record's timestamp)"},
		timeUnit, timeFormat,
		{"time_zone", "zone of the windows and of time (default UTC)"},
		{"day_start", `start of a day or first shift, such as "06:00" (default midnight)`},
		{"grace", "how long after its end a window accepts records (default 5s, at most size)"},
		{"idle", "silence after which a key's windows close, or never (default size + grace + 30s)"},
		{"late", "what becomes of a record whose window is closed: dead-letter (default) or drop"},
		{"late_topic", "topic for such records, instead of late"},
		maxKeys,
	}}
}

func anomaly() Type {
	return Type{"anomaly", `Add "anomaly": true to values that leave their key's usual range`, `[[step]]
type = "anomaly"
field = "temperature"
`, []Setting{
		{"field", "numeric field to watch (required)"},
		groupKey,
		{"into", "field to add (default anomaly)"},
		{"margin", "tolerance, as a fraction of the range (default 0.02)"},
		{"warmup", "values that raise no alarm at the start (default 100)"},
		{"quiet", "values that raise no alarm after an alarm (default 100)"},
		maxKeys,
	}}
}

func model() Type {
	return Type{"model", "Add the prediction of an ONNX model from `cairn model upload`", `[[step]]
type = "model"
model = "wear"
fields = ["temperature", "vibration"]
`, []Setting{
		{"model", "name of the model (required)"},
		features, vector, prediction,
		{"missing", "what may handle a missing feature: impute (default), allow (also trees) or fail"},
	}}
}

func inference() Type {
	return Type{"inference", "Add the prediction of a server of the Open Inference Protocol; for admins", `[[step]]
type = "inference"
url = "http://10.0.0.7:8080/v2/models/bearing/infer"
vector = "samples"
`, []Setting{
		{"url", "address of the model, which ends in /infer (required)"},
		features, vector, prediction,
		{"input", "name of the input tensor (default input-0)"},
		{"datatype", "FP32 (default), FP64, INT32, INT64 or BYTES"},
		{"outputs", "list of the output tensors (default: the server's choice)"},
		{"batch", "records in one request (default 64)"},
		{"timeout", "timeout of a request, up to 30s (default 10s)"},
	}}
}

func decode() Type {
	return Type{"decode", "Convert Avro, Protobuf and JSON Schema records to JSON", `[[step]]
type = "decode"
subject = "devices"  # only for payloads without a schema ID
message = "Reading"
`, []Setting{
		part,
		{"subject", "subject whose schema decodes the payloads that have no schema ID"},
		{"version", "its version (default: the latest); required for Avro after version 1"},
		{"message", "its Protobuf message; required if the schema has several"},
		{"unknown_schema", "for an unknown ID: wait, fail, or auto (default), which waits only for a mirror"},
	}}
}

func encode() Type {
	return Type{"encode", "Convert JSON to Avro, Protobuf or JSON Schema records", `[[step]]
type = "encode"
subject = "alerts-value"
version = 1
`, []Setting{
		part,
		{"subject", "subject of the schema (required)"},
		{"version", "its version (required)"},
		{"message", "its Protobuf message (default: the first)"},
	}}
}

func sparkplug() Type {
	return Type{"sparkplug", "Convert Sparkplug B messages to one named, typed reading for each metric", `[[step]]
type = "sparkplug"
`, []Setting{
		{"max_metrics", "metrics of all births that are kept (default 50000)"},
		{"gaps", "check (default): a gap in seq needs a new birth; ignore: for a filtered input"},
	}}
}
