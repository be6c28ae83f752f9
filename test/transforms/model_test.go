//go:build transforms

package transforms

import (
	"encoding/json"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// produceRows writes each row as {"x":[…]} to a new topic with one partition.
func (n *node) produceRows(topic string, rows [][]float64) {
	n.createTopic(topic, 1)
	var records []*kgo.Record
	for _, row := range rows {
		value, _ := json.Marshal(map[string]any{"x": row})
		records = append(records, &kgo.Record{Topic: topic, Value: value})
	}
	n.produce(records...)
}

// comparePredictions returns the largest difference between the records' predictions and the wanted
// ones. Labels are integers or strings, so they are equal if the test passes.
func comparePredictions(t *testing.T, name string, records []*kgo.Record, want []any) (worst float64) {
	t.Helper()
	if len(records) != len(want) || len(want) == 0 {
		t.Fatalf("%s: %d records, want %d", name, len(records), len(want))
	}
	for i, r := range records {
		got := decode[map[string]any](t, string(r.Value))["prediction"]
		if worst = max(worst, distance(got, want[i])); worst > 1e-5 {
			t.Errorf("%s: row %d gives %v, want %v", name, i, got, want[i])
			break
		}
	}
	return worst
}

func TestModelsAgreeWithOnnxruntime(t *testing.T) {
	const script = "testdata/models.py"
	folder := cachedFolder(t, "models", `OMP_NUM_THREADS=1 "`+python(t, "models")+`" `+script+` "$1"`, script, "../python/models.txt")
	n := startNode(t)
	n.produceRows("rows", decodeFile[[][]float64](t, filepath.Join(folder, "rows.json")))
	for _, name := range []string{"ridge", "logistic", "forest", "boosting-classifier", "boosting-regressor", "isolation-forest", "mlp", "autoencoder"} {
		n.CLI("model", "upload", name, filepath.Join(folder, name+".onnx"))
		_, records := n.transformed(name, "rows", "[[step]]\ntype = 'model'\nvector = 'x'\nmodel = '"+name+"'")
		worst := comparePredictions(t, name, records, decodeFile[[]any](t, filepath.Join(folder, name+".json")))
		t.Logf("%s: %d rows, largest difference %.1e", name, len(records), worst)
	}
}
