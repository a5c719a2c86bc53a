import Images
import ModelExchange
import Networks
import Statistics

/// A `TrainedModel` in an ONNX graph.
struct ONNXMember {
  private let model: TrainedModel

  /// The network of each branch, and the boxes to which its steps crop the images.
  private let branches: [(network: ONNXNetwork, boxes: [ONNXBox])]

  /// The weight of each image among those of its patient, batch x 1.
  private let weights: ONNXValue

  /// - Parameters:
  ///   - images: batch x channels x height x width, from -1 to 1.
  ///   - crops: the results of the steps that are in the graph already, by their identities and those before them.
  init(
    _ model: TrainedModel, images: ONNXValue, format: ImageFormat,
    crops: inout [[String]: (images: ONNXValue, box: ONNXBox)]
  ) {
    self.model = model
    branches = model.branches.map { branch in
      var images = images
      var identities: [String] = []
      let boxes = branch.steps.map { step in
        identities.append(step.base.identity)
        let crop = crops[identities] ?? step.base.onnxCrop(of: images, format: format)
        crops[identities] = crop
        images = (crop.images / 2 + 0.5).stored(bits: format.bits)
        return crop.box
      }
      return (branch.network.onnxNetwork(on: images), boxes)
    }
    let cells = model.sliceLocalizer?.onnxMaps(of: images).cells
    let areas = (cells.map { $0 * $0 } ?? images * 0 + 1)("Flatten").reduced("Mean", [1])
    // If all areas are 0, the weights are equal.
    weights = areas("Max", 1e-20)
  }

  /// The calibrated logits, batch x classes.
  var logits: ONNXValue {
    let calibration = model.rule.calibration
    return branches.map(\.network.logits).combined(by: "Mean") * calibration.slope + intercepts(of: calibration)
  }

  private func intercepts(of calibration: Calibration) -> ONNXValue {
    weights.graph.constant(calibration.intercepts.map { Float($0) }, [calibration.intercepts.count])
  }

  /// Returns batch x 1 x height x width; see `Branch.heatmaps`.
  /// - Parameter classes: 1 for the class to explain and otherwise 0, batch x classes.
  func heatmaps(explaining classes: ONNXValue) -> ONNXValue {
    branches.map { network, boxes in
      let byLayer = network.hiResCAMs(explaining: classes).map {
        $0.map("Relu").dividedByMaximum.upsampled($0.geometry)
      }
      return boxes.reversed().reduce(byLayer.meanHeatmaps) { $1.placingInImage($0).dividedByMaximum }
    }.meanHeatmaps
  }

  /// Returns `TrainedModel.decision(forPatient:)` as a sum of weighted means over the images of a patient. Each term is
  /// views x 1 x (1 + classes): for each view that the images may have, the sums of their weights and weighted logits.
  /// - Parameter share: the factor of the logits in the ensemble.
  func patientTerms(views: [String], share: Double) -> [ONNXValue] {
    let graph = weights.graph
    let calibration = (model.patientRule ?? model.rule).calibration
    let slope = calibration.slope / Double(branches.count)

    /// - Parameter view: the view of the images that count; empty for all.
    func term(_ logits: ONNXValue, view: String) -> ONNXValue {
      let sums = weights("Concat", logits * share * weights, with: ["axis": .integer(1)]).reduced("Sum", [0])
      return sums * graph.constant(views.map { view.isEmpty || $0 == view ? 1 : 0 }, [views.count, 1, 1])
    }

    let terms = zip(model.branches, branches.map(\.network)).flatMap { branch, network in
      branch.patientClassifier?.onnxTerms(of: network) ?? [("", network.logits)]
    }
    return terms.map { term($0.logits * slope, view: $0.view) } + [term(intercepts(of: calibration), view: "")]
  }
}

extension FittedNetwork {
  /// Adds the layers to the graph of some images, whose only channel is repeated if the network takes several.
  func onnxNetwork(on images: ONNXValue, through lastLayer: Int = .max) -> ONNXNetwork {
    ONNXNetwork(network, parameters, images: images("Expand", [1, network.imageChannels, 1, 1]), through: lastLayer)
  }
}

extension [ONNXValue] {
  /// See `UpsampledMap.init(meanOf:)`. A map without a positive value is 0.
  var meanHeatmaps: ONNXValue {
    let sum = combined(by: "Sum")
    let definedCount = map { $0.reduced("Max", [2, 3])("Sign") }.combined(by: "Sum")
    return definedCount("Greater", 1)("Where", sum.dividedByMaximum, sum)
  }
}
