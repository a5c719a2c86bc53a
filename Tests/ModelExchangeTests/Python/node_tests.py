"""Exports the ONNX project's tests of single operators: node_tests.py DIRECTORY OPERATOR...

Writes a model and its data for each test. The model takes one list of numbers, from which it cuts the operator's inputs, and returns the operator's first
output as a list, negated. Weights, shapes and settings are constants. Prints a description of each test as JSON.
"""

import json
import math
import sys
import warnings

import numpy
import onnx
from onnx import TensorProto, helper, numpy_helper
from onnx.backend.test.case.node import collect_testcases
from safetensors.numpy import save_file

warnings.filterwarnings("ignore")
directory, operators = sys.argv[1], set(sys.argv[2:])
# Operators whose inputs can all depend on the images. Those of the others are constants, except for the first one.
COMBINING = {"Add", "Sub", "Mul", "Div", "Max", "Min", "Sum", "Concat", "MatMul", "Einsum"}

cases = []
for case in collect_testcases(None):
    nodes = case.model.graph.node
    if len(nodes) != 1 or nodes[0].op_type not in operators:
        continue
    node, (inputs, outputs) = nodes[0], case.data_sets[0]
    entry = {"name": case.name, "operator": node.op_type, "skipped": None}
    cases.append(entry)
    # Some inputs are lists of tensors.
    if any(getattr(value, "dtype", None) != numpy.float32 for value in (inputs[0], outputs[0])):
        entry["skipped"] = "no Float32"
        continue
    if outputs[0].size == 0 or inputs[0].size == 0:
        entry["skipped"] = "empty"
        continue
    names = [name for name in node.input if name]
    constants, steps, start = [], [], 0
    for index, (name, array) in enumerate(zip(names, inputs)):
        if index > 0 and node.op_type not in COMBINING:
            constants.append(numpy_helper.from_array(numpy.asarray(array), name))
            continue
        for suffix, values in [("start", [start]), ("end", [start + array.size]), ("axis", [1]), ("shape", array.shape)]:
            constants.append(numpy_helper.from_array(numpy.array(values, numpy.int64), f"{name}/{suffix}"))
        steps.append(helper.make_node("Slice", ["all inputs", f"{name}/start", f"{name}/end", f"{name}/axis"], [f"{name}/flat"]))
        steps.append(helper.make_node("Reshape", [f"{name}/flat", f"{name}/shape"], [name]))
        start += array.size
    constants.append(numpy_helper.from_array(numpy.array([1, math.prod(outputs[0].shape)], numpy.int64), "flat"))
    steps += [node, helper.make_node("Reshape", [node.output[0], "flat"], ["list"])]
    # The import removes a softmax or sigmoid that is the last computation.
    steps.append(helper.make_node("Neg", ["list"], ["flat output"]))
    variables = inputs if node.op_type in COMBINING else inputs[:1]
    x = numpy.concatenate([array.reshape(-1) for array in variables])[None]
    graph = helper.make_graph(
        steps, case.name, [helper.make_tensor_value_info("all inputs", TensorProto.FLOAT, x.shape)],
        [helper.make_tensor_value_info("flat output", TensorProto.FLOAT, [1, outputs[0].size])], constants)
    onnx.save(helper.make_model(graph, opset_imports=case.model.opset_import), f"{directory}/{case.name}.onnx")
    save_file({"x": x, "y": -numpy.ascontiguousarray(outputs[0].reshape(1, -1))}, f"{directory}/{case.name}.safetensors")
print(json.dumps(cases))
