import Parallelism
import Processes

/// Finds images whose landmarks have the same codes in the same arrangement, and so may be augmented copies.
struct LandmarkSearch: Sendable {
  /// The number of different points up to which two codes may be those of one spot. Unrelated ones differ in half.
  private static let maxDistance = 40

  /// The number of landmarks that one map must explain, and the distance by which it may miss them.
  private static let minMatches = 5
  private static let tolerance: Float = 0.025

  // Codes are compared with their neighbors in several orders, since comparing all would take quadratic time.
  private static let orderCount = 16
  private static let neighborCount = 12

  /// The number of images whose landmarks are compared with those of an image.
  private static let candidateCount = 8

  private let landmarks: [[Landmark]]

  /// For each image, the images that have the codes most like those of its landmarks.
  private let candidates: [[Int]]

  /// - Parameter mayBeOriginal: returns whether to look at an image, the second, as the original of another.
  init(count: Int, image: @Sendable (Int) -> GrayImage, mayBeOriginal: @Sendable (Int, Int) -> Bool) {
    landmarks = concurrentMap(count, threads: AvailableCores.count) { Landmark.all(in: image($0)) }
    let images = landmarks.enumerated().flatMap { repeatElement(Int32($0), count: $1.count) }
    var nearest = Self.nearest(among: landmarks.flatMap { $0.map(\.code) }, of: images, mayBeOriginal)[...]
    candidates = landmarks.map { own in
      var scores: [Int: Int] = [:]
      for (distance, image) in nearest.prefix(own.count) where image >= 0 {
        scores[Int(image), default: 0] += Self.maxDistance - Int(distance)
      }
      nearest.removeFirst(own.count)
      return scores.sorted { ($1.value, $0.key) < ($0.value, $1.key) }.prefix(Self.candidateCount).map(\.key)
    }
  }

  /// Returns for each code the image that has the most similar one, or -1.
  private static func nearest(
    among codes: [Landmark.Code], of images: [Int32], _ mayBeOriginal: @Sendable (Int, Int) -> Bool
  ) -> [(distance: Int32, image: Int32)] {
    var nearest = codes.map { _ in (distance: Int32(maxDistance), image: Int32(-1)) }
    for order in 0..<orderCount {
      // Each order begins with other points of the code. The first four divide the work, and the index ends the key.
      let shift = order / 2 * 128 / orderCount
      let keys = codes.enumerated().map { index, code in
        (code[order % 2] << shift | code[order % 2] >> (64 - shift)) & ~0xFFFF_FFFF | UInt64(index)
      }
      let improvements = concurrentMap(16, threads: AvailableCores.count) { [nearest] part in
        let sorted = keys.filter { $0 >> 60 == part }.sorted().map { Int($0 & 0xFFFF_FFFF) }
        return sorted.enumerated().compactMap { rank, index in
          var best = nearest[index]
          for other in sorted[max(rank - neighborCount, 0)...].prefix(2 * neighborCount + 1) {
            let distance = Int32(codes[index].distance(to: codes[other]))
            guard distance < best.distance, mayBeOriginal(Int(images[index]), Int(images[other])) else { continue }
            best = (distance, images[other])
          }
          return best == nearest[index] ? nil : (index, best)
        }
      }
      for (index, best) in improvements.joined() { nearest[index] = best }
    }
    return nearest
  }

  /// Returns the likeliest originals of an image, each with the map from positions in the image to those in it.
  func originals(of index: Int) -> [(image: Int, pose: Pose)] {
    let found = candidates[index].compactMap { other in match(index, other).map { (image: other, match: $0) } }
    // A few landmarks match in many images of one organ.
    return found.sorted { $0.match.count > $1.match.count }.prefix(ImageDescriptors.maxCandidates).enumerated()
      .filter { $0 == 0 || $1.match.count >= 2 * Self.minMatches }.map { ($1.image, $1.match.pose) }
  }

  /// Returns the map that explains the most pairs of similar landmarks, and their number; `nil` if these are too few.
  private func match(_ first: Int, _ second: Int) -> (pose: Pose, count: Int)? {
    var pairs: [(own: Pose, other: Pose)] = []
    for own in landmarks[first] {
      var best: (distance: Int, pose: Pose?) = (Self.maxDistance, nil)
      for other in landmarks[second] where own.code.distance(to: other.code) < best.distance {
        best = (own.code.distance(to: other.code), other.pose)
      }
      if let pose = best.pose { pairs.append((own.pose, pose)) }
    }
    guard pairs.count >= Self.minMatches else { return nil }

    /// Returns whether a map explains a pair. One that is derived from few landmarks is less exact.
    func explains(_ pose: Pose, _ pair: (own: Pose, other: Pose), slack: Float) -> Bool {
      let error = pose[pair.own.origin] - pair.other.origin
      let turn = pose[pair.own.x] - pose.origin - pair.other.x
      return (error * error).sum().squareRoot() < slack * Self.tolerance
        && 4 * (turn * turn).sum() < (pair.other.x * pair.other.x).sum()
    }

    let guesses = pairs.map { pair in
      let pose = pair.other.after(pair.own.inverse)
      return (pose: pose, count: pairs.count { explains(pose, $0, slack: 4) })
    }
    guard var best = guesses.max(by: { $0.count < $1.count }), best.count >= Self.minMatches - 1 else { return nil }
    for slack: Float in [4, 2, 1, 1] {
      let explained = pairs.filter { explains(best.pose, $0, slack: slack) }
      // One spot is a landmark in several sizes.
      let spots = Set(explained.map { ($0.own.origin * 8).rounded(.down) })
      best = (best.pose.fitted(to: explained.map { ($0.own.origin, $0.other.origin) }), spots.count)
    }
    return best.count >= Self.minMatches ? best : nil
  }
}
