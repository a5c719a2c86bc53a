import Documents
import Foundation
import Testing

@Suite struct SpellingSuggestionTests {
  static let fields = [
    "name", "model", "target_layers", "batch_size", "min_selection_accuracy", "min_validation_accuracy",
    "learning_rate",
    "lr_schedule", "epochs",
  ]

  @Test(arguments: [
    ("epoch", "epochs"), ("Epochs", "epochs"), ("bacth_size", "batch_size"), ("batch-size", "batch_size"),
    ("minimal_validation_accuracy", "min_validation_accuracy"), ("lr", "learning_rate"), ("batch", "batch_size"),
    ("min_accuracy", "min_selection_accuracy"), ("rate", "learning_rate"), ("schedule", "lr_schedule"),
  ])
  func `misspelled and abbreviated names are recognized`(name: String, meaning: String) {
    #expect(SpellingSuggestion.nearest(to: name, among: Self.fields) == meaning)
    #expect(SpellingSuggestion.text(for: name, among: Self.fields) == "; did you mean `\(meaning)`?")
  }

  @Test(arguments: ["", "-", "x", "color", "accuracy_min", "epochs", String(repeating: "name", count: 10_000)])
  func `other names have no suggestion`(name: String) {
    #expect(SpellingSuggestion.text(for: name, among: Self.fields) == "")
  }

  @Test func `without candidates, there is no suggestion`() {
    #expect(SpellingSuggestion.nearest(to: "name", among: []) == nil)
  }

  @Test func `missing file is answered with a similar one`() throws {
    let folder = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
    try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(at: folder) }
    for name in ["lesions.yaml", "images.csv"] {
      try Data("a: 1".utf8).write(to: folder.appending(path: name))
    }

    func message(_ name: String) -> String {
      do {
        return try DocumentFile.text(path: folder.appending(path: name).path, expected: "a study file")
      } catch {
        return "\(error)".replacing("\(folder.path)/", with: "")
      }
    }

    for name in ["lesion.yaml", "lesions.yml", "lesions"] {
      #expect(message(name) == "\(name): expected a study file, found no such file; did you mean `lesions.yaml`?")
    }
    #expect(message("cells.yaml") == "cells.yaml: expected a study file, found no such file")
  }
}
