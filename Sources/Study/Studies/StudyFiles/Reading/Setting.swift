import Documents

/// A field of a study file, and how it is read into a value.
struct Setting<Value>: Sendable {
  let definition: FieldDefinition
  let read: @Sendable (inout Value, StudyField) throws -> Void

  /// - Parameter text: see `FieldDefinition.text`.
  init(_ name: String, _ text: String, read: @escaping @Sendable (inout Value, StudyField) throws -> Void) {
    definition = FieldDefinition(name, text)
    self.read = read
  }

  var name: String { definition.name }
}

extension StudyFields {
  /// Reads the fields that are set.
  func read<Value>(_ settings: [Setting<Value>], into value: inout Value) throws {
    for setting in settings {
      if let field = self[setting.name] { try setting.read(&value, field) }
    }
  }
}
