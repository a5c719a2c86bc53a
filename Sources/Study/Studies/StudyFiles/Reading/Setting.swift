import Documents

/// A field of a study file, and how it is read into a property of `Root`.
struct Setting<Root>: Sendable {
  let definition: FieldDefinition
  let read: @Sendable (inout Root, DocumentField) throws -> Void

  init(_ name: String, _ documentation: String, read: @escaping @Sendable (inout Root, DocumentField) throws -> Void) {
    definition = FieldDefinition(name, documentation)
    self.read = read
  }
}

extension DocumentFields {
  func read<Root>(_ settings: [Setting<Root>], into value: inout Root) throws {
    for setting in settings {
      if let field = self[setting.definition.name] { try setting.read(&value, field) }
    }
  }

  /// Returns the error for a required field that an experiment neither sets nor inherits.
  func missingSettingError(_ name: String) -> DocumentError {
    mapping.error("missing field `\(name)`; set it for the experiment or the study")
  }
}
