import Attribution
import Studies

/// The metrics of a model on a set of images.
package struct Evaluation: Codable, Sendable, Equatable {
  package var imageCount: Int
  package var accuracy: Double
  package var loss: Double
  package var mapMetrics: [AttributionMethodKind: MapMetrics]

  package init(imageCount: Int, accuracy: Double, loss: Double, mapMetrics: [AttributionMethodKind: MapMetrics]) {
    self.imageCount = imageCount
    self.accuracy = accuracy
    self.loss = loss
    self.mapMetrics = mapMetrics
  }

  package subscript(method: AttributionMethodKind) -> MapMetrics? {
    get { mapMetrics[method] }
    set { mapMetrics[method] = newValue }
  }
}

/// The mean metrics of one method's attribution maps on a set of images. A map is empty if it has no positive value.
/// For an empty map, the fraction of the map on any region counts as 0, since leaving such maps out would favor models
/// that produce few meaningful maps.
package struct MapMetrics: Codable, Sendable, Equatable {
  package var means: [Metric.Quantity: Double]

  /// The mean fraction of a map that lies on each region, averaged over the non-empty maps only. These means are used
  /// to check whether empty maps change the result of a comparison.
  package var meansExcludingEmpty: [Metric.Quantity: Double]

  /// The number of images with a computed map, empty or not.
  package var imageCount: Int

  package var emptyCount: Int

  package init(
    _ means: [Metric.Quantity: Double?] = [:], excludingEmpty: [Metric.Quantity: Double?] = [:], imageCount: Int = 0,
    emptyCount: Int = 0
  ) {
    self.means = means.compactMapValues(\.self)
    meansExcludingEmpty = excludingEmpty.compactMapValues(\.self)
    self.imageCount = imageCount
    self.emptyCount = emptyCount
  }

  /// The metrics of a single map.
  package init(_ metrics: [Metric.Quantity: Double], isEmpty: Bool) {
    means = metrics
    meansExcludingEmpty = isEmpty ? [:] : metrics.filter { $0.key == .inside || $0.key.regionName != nil }
    imageCount = 1
    emptyCount = isEmpty ? 1 : 0
  }

  package func value(of quantity: Metric.Quantity) -> Double? {
    means[quantity]
  }

  package init(from decoder: any Decoder) throws {
    let container = try decoder.container(keyedBy: ResultKey.self)
    imageCount = try container.decode(Int.self, forKey: .imageCount)
    emptyCount = try container.decode(Int.self, forKey: .emptyCount)
    means = [:]
    meansExcludingEmpty = [:]
    for key in container.allKeys {
      if let quantity = key.quantity {
        means[quantity] = try container.decode(Double.self, forKey: key)
      } else if let quantity = key.includingEmpty?.quantity {
        meansExcludingEmpty[quantity] = try container.decode(Double.self, forKey: key)
      }
    }
  }

  package func encode(to encoder: any Encoder) throws {
    var container = encoder.container(keyedBy: ResultKey.self)
    for (quantity, mean) in means {
      try container.encode(mean, forKey: ResultKey(quantity))
    }
    for (quantity, mean) in meansExcludingEmpty {
      try container.encode(mean, forKey: ResultKey(quantity).excludingEmpty)
    }
    try container.encode(imageCount, forKey: .imageCount)
    try container.encode(emptyCount, forKey: .emptyCount)
  }
}

/// The metrics of one method's attribution map for each test image, in order. Undefined values are `nil`.
package struct ImageMetrics: Codable, Sendable, Equatable {
  /// The maximum number of images whose metrics are stored, since a result is sent as one message of limited size.
  package static let maxImages = 10_000

  /// The values of each quantity, one per image. If `Quantity.isBoolean` holds, the values are 0 or 1, and are encoded
  /// as Booleans.
  private var values: [Metric.Quantity: [Float?]]

  package init(_ values: [Metric.Quantity: [Float?]] = [:]) {
    self.values = values
  }

  package subscript(quantity: Metric.Quantity) -> [Float?] { values[quantity] ?? [] }

  package var inside: [Float?] { self[.inside] }

  var quantities: [Metric.Quantity] { values.keys.sorted { $0.rawValue < $1.rawValue } }

  /// Appends the metrics of the next image's map; `nil` if no map was computed.
  package mutating func append(_ metrics: [Metric.Quantity: Double]?) {
    // Quantities of named regions first appear with the first image that has a mask, so they are padded with `nil` for
    // the earlier images.
    let earlierCount = inside.count
    for quantity in Metric.Quantity.heatmapQuantities + (metrics ?? [:]).keys where values[quantity] == nil {
      values[quantity] = Array(repeating: nil, count: earlierCount)
    }
    for quantity in Array(values.keys) {
      // Four decimals suffice for single images, and keep stored studies small.
      values[quantity, default: []].append(metrics?[quantity].map { Float(($0 * 1e4).rounded() / 1e4) })
    }
  }

  package func text(_ quantity: Metric.Quantity, image index: Int) -> String {
    guard let values = values[quantity], index < values.count, let value = values[index] else { return "" }
    return quantity.isBoolean ? "\(value == 1)" : "\(value)"
  }

  package init(from decoder: any Decoder) throws {
    let container = try decoder.container(keyedBy: ResultKey.self)
    self.init()
    for key in container.allKeys {
      guard let quantity = key.quantity else { continue }
      if quantity.isBoolean {
        let hits = try container.decodeIfPresent([Bool?].self, forKey: key)
        values[quantity] = hits?.map { isHit in isHit.map { $0 ? 1 : 0 } }
      } else {
        values[quantity] = try container.decodeIfPresent([Float?].self, forKey: key)
      }
    }
  }

  package func encode(to encoder: any Encoder) throws {
    var container = encoder.container(keyedBy: ResultKey.self)
    for quantity in quantities {
      if quantity.isBoolean {
        try container.encode(self[quantity].map { value in value.map { $0 == 1 } }, forKey: ResultKey(quantity))
      } else {
        try container.encode(self[quantity], forKey: ResultKey(quantity))
      }
    }
  }
}

/// A key of stored metrics. The key of a quantity is its name in camel case, such as `wrongReasons`.
private struct ResultKey: CodingKey {
  static let imageCount = ResultKey(stringValue: "imageCount")
  static let emptyCount = ResultKey(stringValue: "emptyCount")

  let stringValue: String

  var intValue: Int? { nil }

  private static let suffix = "ExcludingEmpty"

  var excludingEmpty: ResultKey { ResultKey(stringValue: stringValue + Self.suffix) }

  /// This key without the suffix `ExcludingEmpty`; `nil` if the key does not have that suffix.
  var includingEmpty: ResultKey? {
    guard stringValue.hasSuffix(Self.suffix) else { return nil }
    return ResultKey(stringValue: String(stringValue.dropLast(Self.suffix.count)))
  }

  /// The quantity with this key, which may name a region, as `onHair` does; `nil` for other keys.
  var quantity: Metric.Quantity? {
    if let quantity = Self.quantities[stringValue] { return quantity }
    guard stringValue.hasPrefix("on"), !stringValue.hasSuffix(Self.suffix) else { return nil }
    let word = stringValue.dropFirst(2)
    guard word.first?.isUppercase == true, !word.dropFirst().contains(where: { $0.isUppercase }) else { return nil }
    return .onRegion(word.lowercased())
  }

  init(stringValue: String) {
    self.stringValue = stringValue
  }

  init?(intValue: Int) {
    nil
  }

  init(_ quantity: Metric.Quantity) {
    let words = quantity.rawValue.split(separator: "_").map(String.init)
    stringValue = words[0] + words.dropFirst().map { $0.prefix(1).uppercased() + String($0.dropFirst()) }.joined()
  }

  /// The quantity for each key. The table is computed once, since each result has hundreds of keys.
  private static let quantities = Dictionary(Metric.Quantity.heatmapQuantities.map { (ResultKey($0).stringValue, $0) })
  {
    first, _ in first
  }
}
