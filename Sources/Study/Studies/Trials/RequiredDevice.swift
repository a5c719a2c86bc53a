/// The kind of device on which a trial has to run.
package enum RequiredDevice: Sendable {
  case cpu, gpu
}

/// A device is stored as a Boolean, which is `true` for a GPU.
extension RequiredDevice: Codable {
  package init(from decoder: any Decoder) throws {
    self = try Bool(from: decoder) ? .gpu : .cpu
  }

  package func encode(to encoder: any Encoder) throws {
    try (self == .gpu).encode(to: encoder)
  }
}
