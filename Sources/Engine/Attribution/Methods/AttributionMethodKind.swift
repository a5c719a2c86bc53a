/// The name of a method in `attributionMethods`.
package struct AttributionMethodKind: RawRepresentable, Codable, Sendable, Hashable, CaseIterable,
  CodingKeyRepresentable
{
  package let rawValue: String

  package static let hirescam = Self(HiResCAM.self)
  package static let gradcam = Self(GradCAM.self)
  package static let inputGradient = Self(InputGradient.self)
  package static let hierarchicalOcclusion = Self(HierarchicalOcclusion.self)
  package static let allCases = attributionMethods.map { Self($0) }
  package static let forAllNetworks = allCases.filter { $0.type.requirement == nil }

  /// - Returns: `nil` for unknown names.
  package init?(rawValue: String) {
    guard attributionMethods.contains(where: { $0.name == rawValue }) else { return nil }
    self.rawValue = rawValue
  }

  package init(_ method: any AttributionMethod.Type) {
    rawValue = method.name
  }

  /// The type that implements the method. It exists, since the initializers accept no other names.
  package var type: any AttributionMethod.Type { attributionMethods.first { $0.name == rawValue }! }

  package var method: any AttributionMethod { type.init() }

  package var title: String { type.title }

  package var definition: String { type.definition }

  package var reference: String { type.reference }

  package var isSlow: Bool { type.isSlow }
}
