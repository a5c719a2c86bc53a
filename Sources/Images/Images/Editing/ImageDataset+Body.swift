import Randomness

extension ImageDataset {
  private static let maxInspectedCount = 64

  /// Whether the images seem to show a patient's body, where what surrounds an organ or a lesion is no mere background.
  ///
  /// They do if they have patients, if most are gray like scans, or if their colors are those of skin and tissue. Of
  /// the colored pixels, 98 % were reddish in dermoscopy, and at most 35 % in nine sets of other photographs.
  package var looksLikeMedicalImages: Bool {
    guard format.channels == 3, !format.hasVolumes, patientNames.allSatisfy(\.isEmpty) else { return true }
    let sampleCount = min(count, Self.maxInspectedCount)
    var random = RandomGenerator(seed: 0)
    let fractions = random.permutation(of: count).prefix(sampleCount).compactMap(reddishFraction)
    return 2 * fractions.count <= sampleCount || fractions.reduce(0, +) > 0.8 * Double(fractions.count)
  }

  /// Returns the fraction of the colored pixels whose hue is from magenta to orange; `nil` if the image is gray, except
  /// for marks.
  private func reddishFraction(of image: Int) -> Double? {
    let values = bytes(of: image)
    var coloredCount = 0
    var reddishCount = 0
    for first in stride(from: 0, to: values.count, by: 3) {
      let red = Int(values[first])
      let green = Int(values[first + 1])
      let blue = Int(values[first + 2])
      guard max(red, green, blue) - min(red, green, blue) > 8 else { continue }
      coloredCount += 1
      if red > max(green, blue), 2 * (red - green) > red - blue { reddishCount += 1 }
    }
    return 10 * coloredCount > format.pixelsPerImage ? Double(reddishCount) / Double(coloredCount) : nil
  }
}
