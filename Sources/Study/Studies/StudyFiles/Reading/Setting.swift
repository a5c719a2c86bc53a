import Documents

/// A field of a study file, and how it is read into a property of `Root`.
struct Setting<Root>: Sendable {
  let definition: FieldDefinition
  let read: @Sendable (inout Root, DocumentField) throws -> Void

  /// - Parameter text: see `FieldDefinition.text`.
  init(_ name: String, _ text: String, read: @escaping @Sendable (inout Root, DocumentField) throws -> Void) {
    definition = FieldDefinition(name, text)
    self.read = read
  }

  var name: String { definition.name }
}

extension DocumentFields {
  /// Reads the fields that are set.
  func read<Root>(_ settings: [Setting<Root>], into value: inout Root) throws {
    for setting in settings {
      if let field = self[setting.name] { try setting.read(&value, field) }
    }
  }
}
