"""Trains scikit-learn models, converts them to ONNX, and records what onnxruntime computes.

Usage: models.py FOLDER [small]

FOLDER gets rows.json, and NAME.onnx and NAME.json for each model. NAME.json has one object per row,
with the model's outputs by name. "small" makes the files of the unit tests, in
engine/internal/services/transform/onnx/testdata.
"""
import json
import pathlib
import sys
import warnings

import numpy as np
import onnx
import onnxruntime
from onnx import TensorProto, helper, numpy_helper
from skl2onnx import to_onnx
from sklearn import cluster, datasets, decomposition, ensemble, linear_model, neural_network, preprocessing, tree
from sklearn.pipeline import make_pipeline

warnings.simplefilter("ignore")
folder, small = pathlib.Path(sys.argv[1]), sys.argv[2:] == ["small"]
features, rows, trees, depth, layers = (6, 25, 3, 3, (5, 4)) if small else (16, 1000, 100, 8, (64, 32))

x, three = datasets.make_classification(
    1000 + rows, features, n_informative=4, n_classes=3, n_clusters_per_class=1, random_state=1)
x = x.astype(np.float32)
x, test, three = x[:1000], x[1000:], three[:1000]
two = (three == 0).astype(np.int64)
named = np.array(["ok", "worn", "broken"])[three]
amount = np.sin(x[:, 0]) + x[:, 1] * x[:, 2] / 4
seed = {"random_state": 1}

models = {
    "ridge": (linear_model.Ridge(), amount),
    "logistic": (make_pipeline(preprocessing.StandardScaler(), linear_model.LogisticRegression()), two),
    "forest": (ensemble.RandomForestClassifier(trees, max_depth=depth, **seed), two),
    "boosting-classifier": (ensemble.GradientBoostingClassifier(n_estimators=trees, **seed), two),
    "boosting-regressor": (ensemble.GradientBoostingRegressor(n_estimators=trees, **seed), amount),
    "isolation-forest": (ensemble.IsolationForest(n_estimators=trees, max_samples=16 if small else 256, **seed), None),
    "mlp": (neural_network.MLPClassifier(layers, max_iter=30, **seed), three),
    "autoencoder": (neural_network.MLPRegressor(hidden_layer_sizes=(8, 3, 8), max_iter=30, **seed), x),
}
if small:
    models |= {
        "logistic-names": (linear_model.LogisticRegression(), named),
        "forest-names": (ensemble.RandomForestClassifier(trees, max_depth=depth, **seed), named),
        "boosting-three": (ensemble.GradientBoostingClassifier(n_estimators=trees, **seed), three),
        "tree-shifted": (tree.DecisionTreeClassifier(max_depth=depth, **seed), two * 4 + 3),
        "forest-regressor": (ensemble.RandomForestRegressor(trees, max_depth=depth, **seed), x[:, :2]),
        "mlp-binary": (neural_network.MLPClassifier(layers, "tanh", max_iter=30, **seed), named[two]),
        "pca-ridge": (make_pipeline(preprocessing.MinMaxScaler(), decomposition.PCA(3), linear_model.Ridge()), amount),
        "normalizer": (preprocessing.Normalizer(), None),
        "k-means": (cluster.KMeans(3, **seed), None),
    }


def dense():
    """A network with the operators that PyTorch exports for linear layers."""
    random = np.random.default_rng(1)
    weights = {"w": (3, features), "b": (3,), "v": (features + 3, 2)}
    return helper.make_model(helper.make_graph(
        [
            helper.make_node("Flatten", ["X"], ["flat"]),
            helper.make_node("Gemm", ["flat", "w", "b"], ["hidden"], transB=1, alpha=0.5, beta=2.0),
            helper.make_node("LeakyRelu", ["hidden"], ["active"], alpha=0.1),
            helper.make_node("Concat", ["active", "X"], ["both"], axis=-1),
            helper.make_node("Gemm", ["both", "v"], ["logits"]),
            helper.make_node("Constant", [], ["half"], value=numpy_helper.from_array(np.float32(0.5))),
            helper.make_node("Sigmoid", ["logits"], ["scores"]),
            helper.make_node("Greater", ["scores", "half"], ["above"]),
        ],
        "dense",
        [helper.make_tensor_value_info("X", TensorProto.FLOAT, [None, features])],
        [helper.make_tensor_value_info("scores", TensorProto.FLOAT, [None, 2]),
         helper.make_tensor_value_info("above", TensorProto.BOOL, [None, 2])],
        [numpy_helper.from_array(random.normal(size=shape).astype(np.float32), name) for name, shape in weights.items()],
    ), opset_imports=[helper.make_opsetid("", 18)], ir_version=8)


def plain(output):
    if isinstance(output, list):  # of ZipMap
        return {str(label): score for label, score in output[0].items()}
    values = output.ravel().tolist()
    return values[0] if len(values) == 1 else values


converted = {"dense": dense()} if small else {}
for name, (model, y) in models.items():
    converted[name] = to_onnx(model.fit(x, y), x[:1], target_opset={"": 21, "ai.onnx.ml": 3})
(folder / "rows.json").write_text(json.dumps(test.tolist()) + "\n")
onnxruntime.set_default_logger_severity(3)
for name, model in converted.items():
    onnx.save(model, folder / f"{name}.onnx")
    session = onnxruntime.InferenceSession(model.SerializeToString())
    names = [output.name for output in session.get_outputs()]
    results = [dict(zip(names, map(plain, session.run(None, {"X": row[None]})))) for row in test]
    (folder / f"{name}.json").write_text(json.dumps(results, separators=(",", ":")) + "\n")
