"""Trains scikit-learn models, converts them to ONNX, and records what onnxruntime computes.

Usage: models.py FOLDER [small]

FOLDER gets rows.json, and NAME.onnx and NAME.json for each model. NAME.json has one object per row,
with the model's outputs by name. "small" makes the files of the unit tests, in
engine/services/connectors/transform/onnx/testdata.

FOLDER/pipelines gets the models that take named columns, strings or missing values, and the support
vector machines. There, NAME.json has the model's "fields", its "rows" with null for a missing value,
and the "results", with null for a row that must be refused.
"""
import json
import pathlib
import sys
import warnings

import numpy as np
import onnx
import onnxruntime
import pandas as pd
from onnx import TensorProto, helper, numpy_helper
from onnxruntime.capi.onnxruntime_pybind11_state import Fail
from skl2onnx import to_onnx
from sklearn import cluster, datasets, decomposition, ensemble, linear_model, neural_network, preprocessing, svm, tree
from sklearn.calibration import CalibratedClassifierCV
from sklearn.compose import make_column_transformer
from sklearn.impute import SimpleImputer
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import OneHotEncoder, OrdinalEncoder, StandardScaler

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
    "logistic": (make_pipeline(StandardScaler(), linear_model.LogisticRegression()), two),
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


def table(numbers, unknown):
    """Sensor data with gaps and categories. With unknown > 0, it has some that training has not."""
    random, n = np.random.default_rng(len(numbers)), len(numbers)

    def categories(by, names, stranger):
        return np.where(random.random(n) < unknown, stranger, np.array(names)[np.digitize(by, [-0.5, 0.5])])

    def gaps(column, marker):
        return column.where(random.random(n) > 0.2, marker)

    t = pd.DataFrame(numbers[:, :4], columns=list("abcd"))
    t["wide"] = numbers[:, 4].astype(np.float64)
    t["gap_a"], t["gap_b"] = gaps(t.a, np.nan), gaps(t.b, np.nan)
    t["new_gap"] = gaps(t.c, np.nan) if unknown else t.c
    t["line"] = categories(t.c, [10, 20, 30], 99)
    t["code"] = t.line.astype(np.float32)
    t["site"] = pd.Series(categories(t.d, ["north", "süd", 'the "pit"'], "moon"), dtype=object)
    t["mode"] = pd.Series(categories(t.b, ["idle", "run", "run"], "off"), dtype=object)
    t["blank_site"], t["blank_mode"], t["gap_site"] = gaps(t.site, ""), gaps(t["mode"], "?"), gaps(t.site, np.nan)
    return t


def columns(estimator, *transformers):
    return make_pipeline(make_column_transformer(*transformers, remainder="passthrough"), estimator)


def drop_missing_branches(converted):
    """Makes the trees what skl2onnx 1.20 exports."""
    node = next(n for n in converted.graph.node if n.op_type.startswith("TreeEnsemble"))
    branches = next(a.ints for a in node.attribute if a.name == "nodes_missing_value_tracks_true")
    branches[:] = [0] * len(branches)


def record(name, model, fields, y, refuses=None, gap="nan"):
    """The model cannot handle a missing value in the column refuses. onnxruntime gets gap for a missing string."""
    fields = fields.split()
    known, new = training[fields].iloc[:40 if small and "sv" in name else None], testing[fields]
    if all(known.dtypes == np.float32) and not name.startswith("columns"):
        known, new = known.to_numpy(), new.to_numpy()
    converted = to_onnx(model.fit(known, None if y is None else y[:len(known)]), known[:1])
    if name.endswith("-as-exported"):
        drop_missing_branches(converted)
    session = onnxruntime.InferenceSession(converted.SerializeToString())
    names, rows, results = [output.name for output in session.get_outputs()], [], []
    for i in range(len(new)):
        values = {field: testing[field].to_numpy()[i:i + 1, None] for field in fields}
        rows.append([None if pd.isna(v.item()) or v.item() in ("", "?") and i % 2 else v.item() for v in values.values()])
        inputs = {field: np.where(pd.isna(v), gap, v) if v.dtype == object else v for field, v in values.items()}
        try:
            outputs = session.run(None, {"X": new[i:i + 1]} if isinstance(new, np.ndarray) else inputs)
        except Fail as error:
            assert "Unknown Category" in str(error), error
            outputs = None
        if outputs is None or refuses and rows[-1][fields.index(refuses)] in (None, ""):
            results.append(None)
            continue
        results.append(dict(zip(names, map(plain, outputs), strict=True)))
        if None in rows[-1]:  # a converter can lose what the model has learned about missing values
            got, want = outputs[0].item(), model.predict(new[i:i + 1])[0]
            assert got == want or np.isclose(got, want, atol=1e-4), (name, i, got, want)
    onnx.save(converted, folder / "pipelines" / f"{name}.onnx")
    case = {"fields": fields, "rows": rows, "results": results}
    (folder / "pipelines" / f"{name}.json").write_text(json.dumps(case, separators=(",", ":")) + "\n")


onnxruntime.set_default_logger_severity(4)
(folder / "pipelines").mkdir(exist_ok=True)
training, testing = table(x, 0), table(test[:16 if small else 300], 0.1)
ridge, logistic, ignore = linear_model.Ridge, linear_model.LogisticRegression, {"handle_unknown": "ignore"}
boosting = {"max_iter": trees, "max_depth": depth, **seed}

record("imputer", make_pipeline(SimpleImputer(), StandardScaler(), logistic()), "gap_a gap_b c", named)
record("columns-imputed", make_pipeline(SimpleImputer(strategy="most_frequent"), ridge()), "gap_a gap_b", amount)
record("columns", columns(
    logistic(),
    (make_pipeline(SimpleImputer(strategy="median"), StandardScaler()), ["gap_a", "gap_b"]),
    (make_pipeline(SimpleImputer(missing_values="", strategy="most_frequent"), OneHotEncoder(**ignore)), ["blank_site", "mode"]),
    (make_pipeline(SimpleImputer(missing_values="?", strategy="constant", fill_value="none"), OneHotEncoder(**ignore)), ["blank_mode"]),
    (OneHotEncoder(**ignore), ["line"]),
), "gap_a blank_site gap_b mode blank_mode line c", named)
record("columns-double", columns(ridge(), (StandardScaler(), ["wide", "line"]), (OneHotEncoder(), ["site"])), "wide line site", amount)
record("columns-half-imputed", columns(logistic(), (SimpleImputer(), ["gap_a"])), "gap_a new_gap", two, refuses="new_gap")
record("one-hot-drop", columns(
    ridge(), (OneHotEncoder(drop="first"), ["site", "line"]), (OneHotEncoder(drop="if_binary"), ["mode"]), (OneHotEncoder(), ["code"]),
), "site line mode code a", amount)
record("one-hot-gaps", columns(ridge(), (OneHotEncoder(**ignore), ["gap_site", "blank_site"])), "gap_site blank_site a", amount)
record("ordinal", columns(
    ensemble.RandomForestClassifier(trees, max_depth=depth, **seed),
    (OrdinalEncoder(handle_unknown="use_encoded_value", unknown_value=-1, encoded_missing_value=-2), ["gap_site", "mode", "line"]),
), "gap_site mode line a", named)
record("ordinal-boosting", columns(
    ensemble.HistGradientBoostingRegressor(**boosting),
    (OrdinalEncoder(handle_unknown="use_encoded_value", unknown_value=np.nan), ["gap_site"]),
), "gap_site gap_a", amount + x[:, 3], gap="unknown")  # the export gives "nan" a code, where scikit-learn gives NaN
record("boosting-two", ensemble.HistGradientBoostingClassifier(**boosting), "gap_a gap_b c d", two)
record("boosting-three", ensemble.HistGradientBoostingClassifier(**boosting), "gap_a gap_b c d", named)
record("forest-as-exported", ensemble.RandomForestRegressor(trees, max_depth=depth, **seed), "gap_a c", amount, refuses="gap_a")
record("forest-branches", ensemble.RandomForestClassifier(trees, max_depth=depth, **seed), "gap_a gap_b c d", named)
record("tree-branches", tree.DecisionTreeRegressor(max_depth=depth, **seed), "gap_a gap_b c", amount)

four = np.digitize(x[:, 0] + x[:, 1], [-1, 0, 1]) * 3
machines = {
    "svc-rbf-two": (svm.SVC(), two),
    "svc-poly-three": (svm.SVC(kernel="poly", coef0=1), named),
    "svc-linear-pairs": (svm.SVC(kernel="linear", decision_function_shape="ovo"), three),
    "svc-sigmoid-two-probabilities": (svm.SVC(kernel="sigmoid", gamma=0.05, coef0=-0.5, probability=True, **seed), named[two]),
    "svc-rbf-four-probabilities": (svm.SVC(probability=True, **seed), four),
    "svc-calibrated": (CalibratedClassifierCV(svm.SVC(), cv=2, ensemble=False), three),
    "nu-svc": (svm.NuSVC(nu=0.7), three),  # a small nu gives weights in the thousands, which cancel badly in float32
    "linear-svc-two": (svm.LinearSVC(**seed), two),
    "linear-svc-three": (svm.LinearSVC(**seed), named),
    "svr": (svm.SVR(), amount),
    "nu-svr-poly": (svm.NuSVR(kernel="poly", degree=2), amount),
    "one-class-svm": (svm.OneClassSVM(nu=0.1), None),
}
for name, (model, y) in machines.items():
    record(name, model, "a b c d", y)
