//go:build transforms

package transforms

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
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

func freePorts(t *testing.T, count int) (ports []int) {
	for range count {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		defer listener.Close()
		ports = append(ports, listener.Addr().(*net.TCPAddr).Port)
	}
	return ports
}

// TestInferenceWithMLServer starts the transform before the server, so it also rides out an outage.
func TestInferenceWithMLServer(t *testing.T) {
	interpreter, folder := python(t, "mlserver"), t.TempDir()
	data := decode[struct {
		Rows [][]float64
		Want []any
	}](t, output(t, "", interpreter, "-c", trainForServer, folder))
	n, ports := startNode(t), freePorts(t, 2)
	n.produceRows("rows", data.Rows)
	n.cairn("transform", "create", "scored", "--from", "rows", "--to", "scored", "--steps", writeFile(t, "steps.toml", fmt.Sprintf(
		"[[step]]\ntype = 'inference'\nurl = 'http://127.0.0.1:%d/v2/models/wear/infer'\nvector = 'x'\noutputs = ['predict', 'predict_proba']", ports[0])))
	eventually(t, "the status names the outage", func() bool {
		s, _ := n.tryStatus("scored")
		return strings.Contains(fmt.Sprint(s.Error, s.Findings), "connection refused")
	})

	must(t, os.WriteFile(filepath.Join(folder, "settings.json"), fmt.Appendf(nil,
		`{"host":"127.0.0.1","http_port":%d,"grpc_port":%d,"metrics_endpoint":null,"parallel_workers":0,"debug":false}`, ports[0], ports[1]), 0o600))
	var log strings.Builder
	server := exec.Command(filepath.Join(filepath.Dir(interpreter), "mlserver"), "start", ".")
	server.Dir, server.Stdout, server.Stderr = folder, &log, &log
	must(t, server.Start())
	t.Cleanup(func() {
		server.Process.Kill()
		if server.Wait(); t.Failed() {
			t.Log(log.String())
		}
	})
	n.drain("scored")
	comparePredictions(t, "MLServer", n.readAll("scored"), data.Want)
}
