import Datasets
import Foundation
import Images
import ModelExchange
import Statistics

/// A pipeline as an ONNX file, from the pixels of an image to the decision and its heatmap.
extension Pipeline {
  /// Returns whether any version of `heatsweep export` has written an ONNX file.
  package static func isExport(onnx data: Data) -> Bool {
    ONNXMetadata(data).properties[ModelFormat.key] != nil
  }

  /// Returns the bytes of the file. The manual's exporting.md describes its inputs, outputs and metadata.
  /// - Throws: `WeightsError` if it would be too large.
  package func onnxFile(metadata: [String: String]) throws -> Data {
    let graph = ONNXGraph(name: models[0].firstNetwork.network.name)
    let input = ONNXPreprocessing(preprocessing, in: graph)
    var crops: [[String]: (images: ONNXValue, box: ONNXBox)] = [:]
    let (members, logits, scores) = onnxValues(of: input.images, crops: &crops)
    let predicted = scores("ArgMax", with: ["axis": .integer(1), "keepdims": .integer(0)])
    let explained = scores("Hardmax")
    let heatmaps = input.box.placingInImage(members.map { $0.heatmaps(explaining: explained) }.meanHeatmaps)

    output("probabilities", logits("Softmax"), .float, ["\(classes.count)"], "The calibrated probability of each class")
    output("predicted", predicted, .int64, [], "The index of the predicted class, not always the most probable one")
    output("heatmap", heatmaps("Squeeze", [1]), .float, ["rows", "columns"], "HiResCAM of that class, from 0 to 1")

    // A single empty name stands for all images, unless a model tells views apart.
    let named = models.flatMap(\.branches).flatMap { $0.patientClassifier?.views ?? [] }
    let views = Set(named + (models.allSatisfy { $0.knowsView(among: [""]) } ? [""] : [])).sorted()
    let terms = members.flatMap { $0.patientTerms(views: views, share: 1 / Double(models.count)) }
    graph.output(
      "patient_terms", terms.combined(by: "Concat", with: ["axis": .integer(1)]), .float,
      ["\(views.count)", "\(terms.count)", "\(1 + classes.count)"],
      "For each view, terms of the logits of the patient: a weight, and weighted logits")

    var metadata = metadata
    metadata[ModelFormat.key] = "\(ModelFormat.version)"
    metadata["classes"] = try json(classes)
    metadata["views"] = try json(views)
    // Without one of these, some models average the images instead, which the terms cannot express.
    metadata["common_views"] = try json(views.filter { view in models.allSatisfy { $0.knowsView(among: [view]) } })
    metadata["cutoffs"] = try json(operatingPoint.cutoffs)
    if classifiesPatients { metadata["patient_cutoffs"] = try json(patientOperatingPoint.cutoffs) }
    metadata["warnings"] = try json(warnings)
    return try graph.encoded(metadata: metadata)
  }

  /// Adds the models to the graph of some images. The predicted class has the largest score.
  fileprivate func onnxValues(of images: ONNXValue, crops: inout [[String]: (images: ONNXValue, box: ONNXBox)]) -> (
    members: [ONNXMember], logits: ONNXValue, scores: ONNXValue
  ) {
    let members = models.map { ONNXMember($0, images: images, format: preprocessing.format, crops: &crops) }
    let logits = members.map(\.logits).combined(by: "Mean")
    let cutoffs = images.graph.constant(operatingPoint.cutoffs.map { Float(log($0)) }, [classes.count])
    return (members, logits, logits - cutoffs)
  }

  /// Adds an output for the image, or for each slice of the volume.
  fileprivate func output(
    _ name: String, _ value: ONNXValue, _ type: Onnx_TensorProto.DataType, _ shape: [String], _ explanation: String
  ) {
    guard preprocessing.usualFiles.areVolumes else {
      return value.graph.output(name, value("Squeeze", [0]), type, shape, explanation)
    }
    value.graph.output(name, value, type, ["used_slices"] + shape, explanation)
  }
}

extension [Pipeline] {
  /// Returns one file for the pipelines of several labels. It has no heatmaps, since a runtime computes all outputs,
  /// and each label would cost a backward pass.
  /// - Throws: `WeightsError` if it would be too large.
  package func onnxFile(metadata: [String: String]) throws -> Data {
    let graph = ONNXGraph(name: self[0].models[0].firstNetwork.network.name)
    let images = ONNXPreprocessing(self[0].preprocessing, in: graph).images
    var crops: [[String]: (images: ONNXValue, box: ONNXBox)] = [:]
    let values = map { $0.onnxValues(of: images, crops: &crops) }
    let axis: ONNXGraph.Attributes = ["axis": .integer(1)]
    // The second class is the label.
    let probabilities = values.map { $0.logits("Softmax")("Gather", [1], with: axis) }.combined(
      by: "Concat", with: axis)
    let predicted = values.map { $0.scores("ArgMax", with: axis) }.combined(by: "Concat", with: axis)
    self[0].output("probabilities", probabilities, .float, ["\(count)"], "The calibrated probability of each label")
    self[0].output("predicted", predicted, .int64, ["\(count)"], "1 for each label that exceeds its threshold, else 0")
    var metadata = metadata
    metadata[ModelFormat.key] = "\(ModelFormat.version)"
    metadata["labels"] = try json(map(\.preprocessing.label))
    metadata["thresholds"] = try json(map { $0.operatingPoint.threshold(ofClass: 1) })
    metadata["warnings"] = try json(flatMap(\.warnings))
    return try graph.encoded(metadata: metadata)
  }
}

private func json(_ value: some Encodable) throws -> String {
  String(decoding: try JSONEncoder().encode(value), as: UTF8.self)
}
