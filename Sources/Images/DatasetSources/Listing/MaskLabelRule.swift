import Documents

/// The rule by which the mask of an image defines its class: the YAML key `label_from_mask`.
package enum MaskLabelRule: String, Codable, Sendable, CaseIterable {
  /// The class is `marked` if the mask has any foreground pixel, and otherwise `empty`.
  case presence

  /// The class is the name of the single foreground value in the mask, or `empty` if it has none.
  case value

  static let field = FieldDefinition(
    "label_from_mask",
    """
    With a pattern in `masks`, [takes the class from the mask](datasets.md#classes-that-only-masks-show) of each \
    image or slice: `presence` for the classes `empty` and `marked`, or `value` for its single foreground value.
    """)

  /// Returns the class for the names of the foreground values in a mask; `nil` if they stand for several classes.
  package func className(values: [String]) -> String? {
    guard let first = values.first else { return "empty" }
    if self == .presence { return "marked" }
    return values.count == 1 ? first : nil
  }
}
