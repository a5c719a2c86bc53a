/// The name of a method in `attributionMethods`.
public struct AttributionMethodKind: RawRepresentable, Codable, Sendable, Hashable, CaseIterable, CodingKeyRepresentable
{
  public let rawValue: String

  public static let hirescam = Self(HiResCAM.self)
  public static let gradcam = Self(GradCAM.self)
  public static let inputGradient = Self(InputGradient.self)
  public static let allCases = attributionMethods.map { Self($0) }
  public static let forAllNetworks = allCases.filter { $0.type.requirement == nil }

  /// - Returns: `nil` for unknown names.
  public init?(rawValue: String) {
    guard attributionMethods.contains(where: { $0.name == rawValue }) else { return nil }
    self.rawValue = rawValue
  }

  public init(_ method: any AttributionMethod.Type) {
    rawValue = method.name
  }

  /// Exists, since the initializers accept no other names.
  public var type: any AttributionMethod.Type { attributionMethods.first { $0.name == rawValue }! }

  public var method: any AttributionMethod { type.init() }

  public var title: String { type.title }

  public var definition: String { type.definition }

  public var reference: String { type.reference }

  public var isSlow: Bool { type.isSlow }
}
