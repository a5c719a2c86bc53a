/// Parallel DICOM frames with equal pixels, sorted by their positions. They may be in one file, or in a file each.
package struct FrameStack {
  /// The indices of the frames at each position along the normal, in the order of their repetitions.
  package let positions: [[Int]]

  /// Divides frames into stacks, by their orientation and the stack that they state. Frames without a position are in
  /// none.
  package static func all(of frames: [DICOMHeader.Frame]) -> [FrameStack] {
    var stacks: [[(index: Int, plane: VoxelAffine)]] = []
    for (index, frame) in frames.enumerated() {
      guard let plane = frame.plane else { continue }
      let known = stacks.firstIndex {
        frames[$0[0].index].stack == frame.stack && $0[0].plane.hasSameOrientationAndSpacing(of: plane)
      }
      if known == nil { stacks.append([]) }
      stacks[known ?? stacks.count - 1].append((index, plane))
    }
    return stacks.map { stack in
      let first = stack[0].plane
      var positions: [[Int]] = []
      var previous = -Double.infinity
      for (height, index) in stack.map({ (first.height(of: $0.plane), $0.index) }).sorted(by: <) {
        if positions.isEmpty || height - previous > first.tolerance { positions.append([]) }
        positions[positions.count - 1].append(index)
        previous = height
      }
      return FrameStack(
        positions: positions.map { indices in
          indices.sorted().sorted { frames[$0].repetition.lexicographicallyPrecedes(frames[$1].repetition) }
        })
    }
  }
}

extension DICOMHeader {
  /// Whether some positions of a stack have fewer frames than others.
  package var hasIncompleteRepetitions: Bool {
    FrameStack.all(of: frames).contains { Set($0.positions.map(\.count)).count > 1 }
  }

  /// The indices of the frames of each volume in the file, in ascending order: a volume per stack and repetition.
  /// Frames without positions, or at a single one, stay together.
  package var volumes: [[Int]] {
    guard frames.allSatisfy({ $0.plane != nil }) else { return [Array(frames.indices)] }
    return FrameStack.all(of: frames).map(\.positions).flatMap { positions -> [[Int]] in
      guard positions.count > 1 else { return [positions[0].sorted()] }
      let count = positions.map(\.count).max() ?? 0
      return (0..<count).map { repetition in positions.compactMap { $0.dropFirst(repetition).first }.sorted() }
    }
  }
}
