import Kernels

/// Computes the gradient of `output` with respect to each of `variables`; zeros if the output does not depend on it.
/// Also in mixed precision, the gradient with respect to a Float32 variable is Float32.
///
/// - Parameters:
///   - cotangent: a weight for each element of the output (`grad_outputs` in PyTorch); all ones if `nil`.
///   - isDifferentiable: whether the gradients can be differentiated again (`create_graph` in PyTorch).
///   - constants: treated as constants in this call, but not if its result is differentiated again.
package func gradient(
  of output: Tensor, wrt variables: [Tensor], cotangent: Tensor? = nil, isDifferentiable: Bool = true,
  constants: [Tensor] = []
) -> [Tensor] {
  let seed = cotangent ?? Tensor(repeating: 1, output.shape)
  precondition(
    seed.shape == output.shape, "a cotangent of shape \(seed.shape) does not fit an output of \(output.shape)")
  let targets = Set(variables.map(ObjectIdentifier.init))
  var cotangents = [ObjectIdentifier(output): isDifferentiable ? seed : seed.detached]
  let excluded = Set(constants.map(ObjectIdentifier.init))
  for (tensor, needsGradient) in path(from: output, to: targets, excluding: excluded) {
    let id = ObjectIdentifier(tensor)
    guard let origin = tensor.origin, needsGradient.contains(true) else { continue }
    // The cotangents of the variables are kept; the others are consumed, so that their memory can be reused.
    guard var cotangent = targets.contains(id) ? cotangents[id] : cotangents.removeValue(forKey: id) else { continue }
    let firstInputID = ObjectIdentifier(origin.inputs[0])
    if origin.rule is Conversion {
      // The cotangents of several uses are added in Float32.
      cotangents[firstInputID] = cotangents[firstInputID]?.converted(to: .float32)
    } else if cotangent.buffer.format != tensor.buffer.format {
      // A pullback computes in the format of its operation.
      cotangent = cotangent.converted(to: tensor.buffer.format)
    }
    if !isDifferentiable, origin.inputs.count == 1, let accumulated = cotangents.removeValue(forKey: firstInputID) {
      cotangents[firstInputID] = origin.rule.pullback(
        consume cotangent, inputs: [origin.inputs[0].detached], output: tensor.detached,
        addingTo: consume accumulated)
      continue
    }
    let contributions = origin.rule.pullback(
      consume cotangent, inputs: isDifferentiable ? origin.inputs : origin.inputs.map(\.detached),
      output: isDifferentiable ? tensor : tensor.detached, needsGradient: needsGradient)
    for (index, input) in origin.inputs.enumerated() where needsGradient[index] {
      guard let contribution = contributions[index] else { continue }
      precondition(
        contribution.shape == input.shape, "a pullback returned \(contribution.shape) for an input of \(input.shape)")
      let inputID = ObjectIdentifier(input)
      guard let accumulated = cotangents.removeValue(forKey: inputID) else {
        cotangents[inputID] = contribution
        continue
      }
      cotangents[inputID] =
        isDifferentiable ? accumulated + contribution : accumulate(consume accumulated, contribution)
    }
  }
  let gradients = zip(variables, variables.map { cotangents[ObjectIdentifier($0)] ?? Tensor(repeating: 0, $0.shape) })
  gradients.filter { $0.0.buffer.format == .float32 }.map(\.1.buffer).prepareConversions(to: .float32)
  return gradients.map { $0.buffer.format == .float32 ? $1.converted(to: .float32) : $1 }
}

/// The tensors between the output and the targets (the variables), consumers before their inputs, and whether each of
/// their inputs leads to a target. Not recursive, since second-order graphs are thousands of tensors deep.
private func path(
  from output: Tensor, to targets: Set<ObjectIdentifier>, excluding constants: Set<ObjectIdentifier>
) -> [(tensor: Tensor, needsGradient: [Bool])] {
  // Constants count as visited, so that the search does not continue through them.
  var visited = constants
  var pending = [output]
  var tensors: [Tensor] = []
  while let tensor = pending.popLast() {
    guard visited.insert(ObjectIdentifier(tensor)).inserted else { continue }
    tensors.append(tensor)
    if tensor.requiresGradient { pending += tensor.origin?.inputs ?? [] }
  }
  tensors.sort { $0.sequenceNumber < $1.sequenceNumber }
  // The tensors that depend on a target, and the targets themselves.
  var dependent: Set<ObjectIdentifier> = []
  var path: [(tensor: Tensor, needsGradient: [Bool])] = []
  for tensor in tensors {
    let inputs: [Tensor] = tensor.origin?.inputs ?? []
    let needsGradient = tensor.requiresGradient ? inputs.map { dependent.contains(ObjectIdentifier($0)) } : []
    guard targets.contains(ObjectIdentifier(tensor)) || needsGradient.contains(true) else { continue }
    dependent.insert(ObjectIdentifier(tensor))
    path.append((tensor, needsGradient))
  }
  return path.reversed()
}
