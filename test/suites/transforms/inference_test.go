//go:build transforms

package transforms

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cairn/test/harness"
)

// trainForServer saves a model for MLServer in a folder, and prints rows with their predictions.
const trainForServer = `
import json, sys, joblib
from sklearn import datasets, linear_model
x, y = datasets.make_classification(300, 5, n_informative=3, n_classes=3, random_state=1)
model = linear_model.LogisticRegression().fit(x, y)
joblib.dump(model, sys.argv[1] + "/model.joblib")
json.dump({"name": "wear", "implementation": "mlserver_sklearn.SKLearnModel", "parameters": {"uri": "./model.joblib"}},
          open(sys.argv[1] + "/model-settings.json", "w"))
want = [{"predict": int(label), "predict_proba": list(scores)} for label, scores in zip(model.predict(x), model.predict_proba(x))]
json.dump({"rows": x.tolist(), "want": want}, sys.stdout)
`

// TestInferenceWithMLServer starts the transform before the server, so it also rides out an outage.
func TestInferenceWithMLServer(t *testing.T) {
	interpreter, folder := python(t, "mlserver"), t.TempDir()
	data := decode[struct {
		Rows [][]float64
		Want []any
	}](t, harness.Output(t, "", interpreter, "-c", trainForServer, folder))
	n := startNode(t)
	_, httpPort, _ := net.SplitHostPort(harness.Address(t))
	_, grpcPort, _ := net.SplitHostPort(harness.Address(t))
	n.produceRows("rows", data.Rows)
	n.CLI("transform", "create", "scored", "--from", "rows", "--to", "scored", "--steps", harness.File(t, "steps.toml", fmt.Sprintf(
		"[[step]]\ntype = 'inference'\nurl = 'http://127.0.0.1:%s/v2/models/wear/infer'\nvector = 'x'\noutputs = ['predict', 'predict_proba']", httpPort)))
	harness.Until(t, "the status names the outage", func() bool {
		s, _ := n.tryStatus("scored")
		return strings.Contains(fmt.Sprint(s.Error, s.Findings), "connection refused")
	})

	harness.Must(t, os.WriteFile(filepath.Join(folder, "settings.json"), fmt.Appendf(nil,
		`{"host":"127.0.0.1","http_port":%s,"grpc_port":%s,"metrics_endpoint":null,"parallel_workers":0,"debug":false}`, httpPort, grpcPort), 0o600))
	harness.Spawn(t, "env", "-C", folder, filepath.Join(filepath.Dir(interpreter), "mlserver"), "start", ".")
	n.drain("scored")
	comparePredictions(t, "MLServer", n.readAll("scored"), data.Want)
}
