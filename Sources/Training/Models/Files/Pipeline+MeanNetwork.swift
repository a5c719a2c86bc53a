import Autodiff
import Networks
import Statistics

/// The models of a pipeline as a single network, for safetensors files and for further training.
extension Pipeline {
  /// Returns a network whose outputs are the mean of the calibrated logits; `nil` if a model has several branches, or
  /// another step than the crop to a `centerBox`, which the network lacks. Layers that the models share
  /// occur once. If these are all but a linear head, the network has the same layers as each model's.
  package func meanNetwork() throws -> (network: Network, parameters: Parameters)? {
    let centerBox = models[0].centerBox
    let stepCount = centerBox == nil ? 0 : 1
    guard models.allSatisfy({ $0.centerBox == centerBox && $0.branches.map(\.steps.count) == [stepCount] }) else {
      return nil
    }
    let networks = models.map(\.branches[0].network)
    let factor = 1 / Float(models.count)
    let members = try zip(networks, models).map { try $0.calibrated(by: $1.rule.calibration, times: factor) }
    let first = members[0]
    guard members.count > 1 else { return (first.network, first.parameters) }
    let headInput = first.headInputIndex
    guard first.network.hasLinearHead, headInput >= 0,
      members.allSatisfy({ $0.sharesOutput(of: headInput, with: first) })
    else { return try Self.sum(of: members) }
    let sums = first.network.headParameterNames.map { name in (name, members.map { $0.parameters[name] }.total) }
    return (first.network, first.parameters.replacing(Dictionary(uniqueKeysWithValues: sums)))
  }

  /// Returns the first network, followed by the layers in which the others differ from it, and by sums of the logits.
  private static func sum(of members: [FittedNetwork]) throws -> (network: Network, parameters: Parameters) {
    let first = members[0]
    var network = first.network
    // The heatmaps come from the first network, whatever layers follow.
    network.attributionLayers = first.network.attributionLayers
    var weights = first.parameters.named
    var sum = network.layers.count - 1
    for (number, member) in members.enumerated().dropFirst() {
      let prefix = "model\(number + 1)."
      let parameters = member.parameters
      var indices: [Int] = []
      for (index, layer) in member.network.layers.enumerated() {
        guard !member.sharesOutput(of: index, with: first) else {
          indices.append(index)
          continue
        }
        let inputs = layer.inputs.map { $0 < 0 ? $0 : indices[$0] }
        indices.append(try network.add(prefix + layer.name, layer.operation, inputs))
        weights += layer.parameterDeclarations.map { (prefix + $0.name, parameters[$0.name]) }
      }
      sum = try network.add(prefix + "sum", Arithmetic.add, [sum, indices[indices.count - 1]])
    }
    return (network, Parameters(weights))
  }
}

extension FittedNetwork {
  /// Returns the network whose outputs are the calibrated logits, times a factor.
  fileprivate func calibrated(by calibration: Calibration, times factor: Float) throws -> FittedNetwork {
    var network = network
    var weights = parameters.named
    let classCount = network.classCount
    if (network.layers.last?.operation as? Dense)?.hasBias != true {
      try network.add("calibration", Dense(classCount))
      let identity = (0..<classCount * classCount).map { Float($0.isMultiple(of: classCount + 1) ? 1 : 0) }
      weights.append(("calibration/kernel", Tensor([classCount, classCount], identity)))
      weights.append(("calibration/bias", Tensor(repeating: 0, [classCount])))
    }
    // The last two weights are the kernel and the bias that compute the logits.
    let slope = Float(calibration.slope) * factor
    let intercepts = Tensor([classCount], calibration.intercepts.map { Float($0) * factor })
    weights[weights.count - 2].tensor = weights[weights.count - 2].tensor * slope
    weights[weights.count - 1].tensor = weights[weights.count - 1].tensor * slope + intercepts
    return FittedNetwork(network, Parameters(weights))
  }
}
