import Kernels

extension Network {
  /// ReLU follows every convolution and every dense layer except the last.
  package static func sequential(_ name: String, inputShape: Shape, layers specifications: [String]) throws -> Network {
    var network = Network(name: name, inputShape: inputShape)
    var counts: [String: Int] = [:]
    for (index, specification) in specifications.enumerated() {
      var words = specification.lowercased().split(separator: " ").map(String.init)
      let invalid = NetworkError("layer `\(specification)`: expected \(layerSyntax)")
      guard !words.isEmpty else { throw invalid }
      let kind = words.removeFirst()

      /// Removes an option and its value, and returns the value.
      func removeOption(_ name: String) throws -> Int? {
        guard let position = words.firstIndex(of: name) else { return nil }
        guard position + 1 < words.count, let value = Int(words[position + 1]), (0...1024).contains(value) else {
          throw invalid
        }
        words.removeSubrange(position...position + 1)
        return value
      }

      counts[kind, default: 0] += 1
      let layerName = "\(kind)\(counts[kind] ?? 1)"
      let isLast = index == specifications.count - 1
      switch kind {
      case "conv":
        let stride = try removeOption("stride") ?? 1
        let padding = try removeOption("padding") ?? 0
        let sizes = (words.popLast() ?? "").split(separator: "x", omittingEmptySubsequences: false).map { Int($0) ?? 0 }
        guard words.isEmpty, sizes.count == 3, sizes.allSatisfy({ $0 > 0 }), stride > 0 else { throw invalid }
        let window = Window(
          rows: .init(sizes[0], stride: stride, paddingBefore: padding, paddingAfter: padding),
          columns: .init(sizes[1], stride: stride, paddingBefore: padding, paddingAfter: padding))
        try network.add(
          layerName, Convolution(filters: sizes[2], window: window, hasBias: true, initializer: .heUniform))
        try network.add("\(layerName).relu", Activation.relu)
      case "pool", "average":
        guard words.count <= 1, let size = Int(words.first ?? "2"), size > 0 else { throw invalid }
        let window = Window(size, stride: size)
        let pooling: any LayerOperation = kind == "pool" ? MaxPool(window) : AveragePool(window)
        try network.add(layerName, pooling)
      case "global" where words == ["average"]: try network.add(layerName, AveragePool.global)
      case "batchnorm" where words.isEmpty: try network.add(layerName, BatchNormalization())
      case "dropout":
        guard words.count == 1, let rate = Float(words[0]) else { throw invalid }
        try network.add(layerName, Dropout(rate))
      case "dense":
        guard words.count == 1, let units = Int(words[0]), units > 0 else { throw invalid }
        let shape = network.layers.last?.shape ?? inputShape
        if shape.rank > 1 { try network.add("flatten", Reshaping([shape.count])) }
        try network.add(layerName, Dense(units, initializer: isLast ? .nearZero : .heUniform))
        if !isLast { try network.add("\(layerName).relu", Activation.relu) }
      default: throw invalid
      }
    }
    guard network.layers.last?.operation is Dense else {
      throw NetworkError("the last layer: expected `dense` with one unit per class")
    }
    return network
  }

  package static let layerSyntax =
    "`conv 3x3x16` (optional: `stride 2`, `padding 1`), `pool`, `pool 3`, `average 2`, `global average`, "
    + "`batchnorm`, `dropout 0.5` or `dense 100`"
}
