extension Quantity {
  /// The relevance rank accuracy. Unlike `inside`, it does not depend on how much larger the attribution of some pixels
  /// is.
  package static let rankAccuracy = Quantity(
    "rank_accuracy", title: "relevance rank accuracy",
    definition: "relevance rank accuracy, the fraction of the n pixels with the highest attribution that are inside "
      + "the mask, with n the number of pixels of the mask",
    reference: "Arras, L., Osman, A., Samek, W. (2022). CLEVR-XAI: A benchmark dataset for the ground truth evaluation "
      + "of neural network explanations. Information Fusion 81, 14–40."
  ) { heatmap in
    guard let inside = heatmap.masks.inside, inside.contains(true) else { return nil }
    let maskSize = inside.count { $0 }
    // Values are compared with this resolution, since counting is much faster than sorting. The pixels of an
    // `UpsampledMap` range from 0 to 1.
    let levelCount = 65_536
    let levels = (heatmap.map?.pixels ?? []).map { Int($0 * Float(levelCount)) }
    var counts = [Int](repeating: 0, count: levelCount + 1)
    for level in levels {
      counts[level] += 1
    }
    // Pixels without attribution, at level 0, are never among the highest ones.
    var threshold = counts.count
    var highestCount = 0
    while threshold > 1, highestCount < maskSize {
      threshold -= 1
      highestCount += counts[threshold]
    }
    var higherCount = 0
    var tiedCount = 0
    for (level, isInside) in zip(levels, inside) where isInside {
      if level > threshold { higherCount += 1 }
      if level == threshold { tiedCount += 1 }
    }
    // Pixels at the threshold share the remaining ranks equally. Otherwise, a constant map would score 1.
    let surplus = max(highestCount - maskSize, 0)
    let share = 1 - Double(surplus) / Double(max(counts[threshold], 1))
    return (Double(higherCount) + share * Double(tiedCount)) / Double(maskSize)
  }
}
